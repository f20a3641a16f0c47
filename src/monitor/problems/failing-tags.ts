// Reports the failing tag checks of gossip-only hosts (those that can't vote or hold locks), as one
// problem for each tag. A tag such as `web=8080` can have a health check, and a host stops
// *offering* the tag while the check fails.
//
// Gossip-only hosts don't gossip their problems, because a thousand of them would flood everyone.
// They only gossip a mark for each failing tag. If we ignored those marks, a bad release could
// break every web server without causing an alert.

import { FAILING_TAG_PREFIX } from '../../agent/tags/host-tags.ts';
import type { HostProblemJson } from '../../api-types.ts';
import { COUNTER_TICK_MS } from '../../base/pure/monotonic.ts';
import type {
  Measurements,
  MemberRow,
  MonotonicMs,
  NodeView,
  VersionedValue,
} from '../../quorum/index.ts';
import { formatNames } from '../overview/timeline.ts';

/**
 * How long we allow an application to start. A check must fail for this long before it counts.
 * Otherwise a rolling deploy, in which some host is always starting, would look like one lasting
 * problem. If most of the tag's hosts are failing, we don't wait.
 *
 * We also ignore a host whose agent has run for less than this, because after a boot the agent is
 * up before the application.
 */
const APP_STARTUP_MS = 60_000;

interface FailingCheck {
  readonly host: string;
  readonly since: MonotonicMs;
}

export function failingTagProblems(view: NodeView, now: MonotonicMs): HostProblemJson[] {
  const checks = failingChecks(view, now);
  if (checks.size === 0) return [];
  const offerCounts = countOffers(view, now);
  return [...checks]
    .map(([tag, failing]) => tagProblem(tag, failing, offerCounts.get(tag) ?? 0, now))
    .filter((problem) => problem !== null);
}

/**
 * Returns the problem for one tag, or null if none of its failures counts yet. `offerCount` is the
 * number of hosts that still offer the tag.
 */
function tagProblem(
  tag: string,
  failing: readonly FailingCheck[],
  offerCount: number,
  now: MonotonicMs,
): HostProblemJson | null {
  const hosts = failing
    .filter(({ since }) => failing.length > offerCount || now - since >= APP_STARTUP_MS)
    .map(({ host }) => host);
  if (hosts.length === 0) return null;

  const message = `the check of the tag ${tag} is failing on ${formatNames(hosts)}`;
  const hint = `to see why, run this on ${hosts[0]}: quorate tag`;
  const problem = { host: null, subject: tag, hint };
  // A tag that no host offers any more gets a different problem code. That causes a new alert, even
  // if the check has been failing on other hosts for days.
  return offerCount === 0
    ? { ...problem, code: 'tag-unavailable', message: `${message}, so no host offers it` }
    : { ...problem, code: 'tag-check-failing', message };
}

/** Returns the failing checks of reachable gossip-only hosts, by tag. */
function failingChecks(view: NodeView, now: MonotonicMs): Map<string, FailingCheck[]> {
  const hosts = view
    .selection(hasFailingCheck, now)
    .filter((host) => uptimeMsOf(view.measure(host, now)) >= APP_STARTUP_MS);
  const checks = new Map<string, FailingCheck[]>();
  for (const { name, values } of hosts) {
    for (const { key, setAt } of values.all.filter(isFailingTagMark)) {
      const tag = key.slice(FAILING_TAG_PREFIX.length);
      if (!checks.has(tag)) checks.set(tag, []);
      checks.get(tag)!.push({ host: name, since: setAt });
    }
  }
  return checks;
}

function hasFailingCheck({ isGossipOnly, isReachable, values }: MemberRow): boolean {
  return isGossipOnly && isReachable && values.all.some(isFailingTagMark);
}

function isFailingTagMark({ key }: VersionedValue): boolean {
  return key.startsWith(FAILING_TAG_PREFIX);
}

/** Returns how long a host's agent has been running, judging by its heartbeat counter. */
export function uptimeMsOf({ counter, ageMs }: Measurements): number {
  return COUNTER_TICK_MS * counter + ageMs;
}

/**
 * Counts the reachable hosts that offer each tag. We count all tags in one pass, because each of a
 * thousand hosts may have a tag of its own.
 */
function countOffers(view: NodeView, now: MonotonicMs): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { tags } of view.members(now, undefined, ({ isReachable }) => isReachable)) {
    for (const tag of Object.keys(tags)) counts.set(tag, (counts.get(tag) ?? 0) + 1);
  }
  return counts;
}
