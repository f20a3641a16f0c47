// Turns the failing tag checks of gossip-only hosts into one problem of the cluster for each tag.
//
// These hosts don't gossip their problems, because a thousand of them would flood everyone. But if
// a bad release failed the check of every web server, the alert would then say that all is well.

import { FAILING_TAG_PREFIX } from '../../agent/tags/host-tags.ts';
import type { HostProblemJson } from '../../api-types.ts';
import type { Entry, MonotonicMs, NodeView } from '../../quorum/index.ts';
import { formatNames } from '../overview/timeline.ts';

/**
 * Unless most of a tag's hosts are failing, a failure only counts after this long. In a fleet, some
 * application is always starting, so a rolling deploy would look like one lasting problem.
 */
const STARTUP_MS = 60_000;

interface FailingCheck {
  readonly host: string;
  readonly tag: string;
  readonly since: MonotonicMs;
}

export function failingTags(view: NodeView, now: MonotonicMs): HostProblemJson[] {
  const checks = failingChecks(view, now);
  return [...new Set(checks.map(({ tag }) => tag))].flatMap((tag): HostProblemJson[] => {
    const failing = checks.filter((check) => check.tag === tag);
    const offering = view.members(
      now,
      undefined,
      (row) => row.isReachable && Object.hasOwn(row.tags, tag),
    );
    const hosts = failing
      .filter(({ since }) => failing.length > offering.length || now - since >= STARTUP_MS)
      .map(({ host }) => host);
    if (hosts.length === 0) return [];

    const message = `the check of the tag ${tag} is failing on ${formatNames(hosts)}`;
    const problem = {
      host: null,
      subject: tag,
      hint: `to see why, run this on ${hosts[0]}: quorate tag`,
    };
    // An outage has its own code, so that it pages even if some hosts have been failing for days.
    return offering.length === 0
      ? [{ ...problem, code: 'tag-unavailable', message: `${message}, so no host offers it` }]
      : [{ ...problem, code: 'tag-check-failing', message }];
  });
}

function failingChecks(view: NodeView, now: MonotonicMs): FailingCheck[] {
  const isFailure = ({ key }: Entry): boolean => key.startsWith(FAILING_TAG_PREFIX);
  return view
    .members(now, undefined, (row) => row.isReachable && row.values.entries.some(isFailure))
    .filter(({ isGossipOnly }) => isGossipOnly)
    .flatMap(({ name, values }) =>
      values.entries.filter(isFailure).map(({ key, setAt }) => ({
        host: name,
        tag: key.slice(FAILING_TAG_PREFIX.length),
        since: setAt,
      })),
    );
}
