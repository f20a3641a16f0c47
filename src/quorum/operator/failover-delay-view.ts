// Builds the API's view of the failover delay (R13 in RULES.md). An operator sets this delay to
// ride out network outages. It lengthens every lease, and also the voters' wait before they declare
// a silent host failed. The view shows what the delay costs and what it is holding up.

import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import { type ClusterState, extraWaitMsOf, majorityOf } from '../cluster-state-types.ts';
import type { ClusterComponents } from '../lifecycle/index.ts';
import type { FailoverDelayView } from '../view-types.ts';

/** Returns the view, or null if we have no cluster state yet. */
export function failoverDelayOf(
  components: ClusterComponents,
  now: MonotonicMs,
  bootMs: number,
): FailoverDelayView | null {
  const { self, replica, acceptor, heartbeats, nextChange, timings } = components;
  const { clusterState } = replica;
  if (clusterState === null) return null;
  const baseLeaseLeftMs = heartbeats.baseLeaseLeftMs(now, bootMs);
  const leaseLeftMs =
    self.state.isQuorate && self.session !== null
      ? Math.max(0, baseLeaseLeftMs + clusterState.failoverDelay.ms)
      : 0;
  const isHeardByMajority = heartbeats.isHeardByMajority({ now, bootMs });
  const blanketWaitMs = majorityBlanketWaitLeftMs(clusterState, components, now);
  const listsSilentHosts = clusterState.failoverDelay.longestMs > 0 && isHeardByMajority;
  // Only a lone voter itself knows its wait. A host that joined later would count from its join.
  const loneVoterWaitMs = replica.isVoter ? acceptor.reconfigDelayLeftMs(now) : 0;
  return {
    ...clusterState.failoverDelay,
    isHeardByMajority,
    failoverMs: timings.failMs + extraWaitMsOf(clusterState),
    leaseLeftMs,
    isLivingOffDelay: leaseLeftMs > 0 && baseLeaseLeftMs <= 0,
    silent: listsSilentHosts ? silentHosts(clusterState, components, blanketWaitMs, now) : [],
    reconfigDelayLeftMs:
      clusterState.voters.length === 1
        ? loneVoterWaitMs
        : Math.max(blanketWaitMs, acceptor.reconfigDelayLeftMs(now)),
    recoversInMs: nextChange.recoveryWaitLeftMs(now),
  };
}

/**
 * Returns how long until a majority of the voters will agree to declare any host failed. A voter
 * refuses for a while after it starts, and after the delay changes (`blanketWaitLeftMs`), so each
 * has its own time left. Returns 0 if we hear no majority.
 */
function majorityBlanketWaitLeftMs(
  clusterState: ClusterState,
  { self, members, acceptor }: ClusterComponents,
  now: MonotonicMs,
): number {
  const waitsLeftMs = clusterState.voters
    .map(({ id }) => {
      if (id === self.id) return acceptor.blanketWaitLeftMs(now);
      const voter = members.get(id);
      return voter === undefined || members.isOverdue(voter, now) ? null : voter.waitsUntil - now;
    })
    .filter((ms) => ms !== null);
  const shortestFirst = waitsLeftMs.sort((a, b) => a - b);
  return Math.max(0, shortestFirst[majorityOf(clusterState.voters.length) - 1] ?? 0);
}

/**
 * Returns the silent hosts that still have a session (the right to run work), and how long until
 * the voters end each session. If we have never heard a host, we assume that its silence began when
 * we started.
 */
function silentHosts(
  clusterState: ClusterState,
  { self, members, timings }: ClusterComponents,
  blanketWaitMs: number,
  now: MonotonicMs,
): FailoverDelayView['silent'] {
  return clusterState.sessions
    .map(({ id, incarnation, name, end }) => {
      const member = members.ofIncarnation(incarnation);
      if (end !== null || (member !== undefined && !members.isOverdue(member, now))) return null;
      const silentSince = Math.max(member?.knownAliveAt ?? LONG_AGO, self.beganAt);
      const endsAt = silentSince + timings.failMs + extraWaitMsOf(clusterState);
      return {
        name,
        endsInMs: id === self.id ? blanketWaitMs : Math.max(blanketWaitMs, endsAt - now),
      };
    })
    .filter((wait) => wait !== null);
}
