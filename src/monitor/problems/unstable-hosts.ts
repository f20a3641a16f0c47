// Reports all *unstable* hosts as one problem. A host calls itself unstable when it finds that its
// own network is bad (membership/failure-detection/self-check.ts). The hosts behind a faulty switch
// notice one after another, so separate problems would cause a series of alerts.

import type { HostProblemJson } from '../../api-types.ts';
import type { MemberRow, MonotonicMs, NodeView } from '../../quorum/index.ts';
import { formatNames } from '../overview/timeline.ts';

/**
 * How long we keep reporting an unstable host that has become unreachable, so that the problem
 * doesn't come and go with a flapping link. After that, the host is simply down.
 */
const OUTAGE_MS_MAX = 60_000;

export function unstableHostProblems(view: NodeView, now: MonotonicMs): HostProblemJson[] {
  const names = view
    .selection(isUnstable, now)
    .filter((host) => host.isReachable || now - host.since < OUTAGE_MS_MAX)
    .map(({ name }) => name);
  if (names.length === 0) return [];

  const isSingleHost = names.length === 1;
  const symptom = isSingleHost
    ? 'is unstable: it loses far more packets than other hosts, or its link keeps going down'
    : 'are unstable: they lose far more packets than other hosts, or their links keep going down';
  const hint = isSingleHost
    ? `check its cable, switch port and load. To see errors and drops, run this on ${names[0]}: ip -s link`
    : 'check what they share, such as a switch, an uplink or a surge of traffic. See them: quorate members';
  return [
    { code: 'network-unstable', host: null, message: `${formatNames(names)} ${symptom}`, hint },
  ];
}

function isUnstable(row: MemberRow): boolean {
  return row.isUnstable;
}
