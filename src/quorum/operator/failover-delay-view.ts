// Creates the view of the failover delay for the API: what it costs, and what waits because of it (R13). It only reads.

import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import { type ClusterState, extraWaitOf, majorityOf } from '../cluster-state-types.ts';
import type { ClusterComponents } from '../lifecycle/index.ts';
import type { FailoverDelayView } from '../view.ts';

export function failoverDelayOf(
  components: ClusterComponents,
  now: MonotonicMs,
  bootMs: number,
): FailoverDelayView | null {
  const { self, replica, vote, heartbeats, nextChange, timings } = components;
  const { clusterState } = replica;
  if (clusterState === null) return null;
  const majorityMs = heartbeats.remainingMs(now, bootMs);
  const leaseMs =
    self.state.isQuorate && self.session !== null
      ? Math.max(0, majorityMs + clusterState.failoverDelay.ms)
      : 0;
  const isHeardByMajority = heartbeats.isHeardByMajority({ now, bootMs });
  const waitMs = majorityWaitMs(clusterState, components, now);
  return {
    ...clusterState.failoverDelay,
    isHeardByMajority,
    failoverMs: timings.failMs + extraWaitOf(clusterState),
    leaseMs,
    isCutOff: leaseMs > 0 && majorityMs <= 0,
    silent:
      clusterState.failoverDelay.longestMs > 0 && isHeardByMajority
        ? silentOf(clusterState, components, waitMs, now)
        : [],
    reconfigDelayLeftMs:
      clusterState.voters.length === 1 ? 0 : Math.max(waitMs, vote.reconfigDelayLeftMs(now)),
    recoversInMs: nextChange.waitsAfterRecoveryMs(now),
  };
}

/** For how long no majority ends a session or changes the voters. A voter that has restarted waits for longer than the others. */
function majorityWaitMs(
  clusterState: ClusterState,
  { self, members, vote }: ClusterComponents,
  now: MonotonicMs,
): number {
  const waits = clusterState.voters.flatMap(({ id }) => {
    if (id === self.id) return vote.waitsMs(now);
    const voter = members.get(id);
    return voter === undefined || members.isOverdue(voter, now) ? [] : voter.waitsUntil - now;
  });
  return Math.max(0, waits.sort((a, b) => a - b)[majorityOf(clusterState.voters.length) - 1] ?? 0);
}

/** The silent hosts, and when their sessions end. For a host that this process has never heard, that is the latest possible time. */
function silentOf(
  clusterState: ClusterState,
  { self, members, timings }: ClusterComponents,
  waitMs: number,
  now: MonotonicMs,
): FailoverDelayView['silent'] {
  return clusterState.sessions.flatMap(({ id, incarnation, name, end }) => {
    const member = members.ofIncarnation(incarnation);
    if (end !== null || (member !== undefined && !members.isOverdue(member, now))) return [];
    const endsAt =
      Math.max(member?.freshAt ?? LONG_AGO, self.beganAt) +
      timings.failMs +
      extraWaitOf(clusterState);
    return { name, endsInMs: id === self.id ? waitMs : Math.max(waitMs, endsAt - now) };
  });
}
