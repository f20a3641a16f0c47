// Turns changes to the cluster state into events about the leader, the locks and the voters.

import type { NodeId } from '../../base/pure/ids.ts';
import type { Adoption } from '../cluster-state/index.ts';
import {
  type Assignment,
  assignmentsOnlyIn,
  type ClusterEntry,
  type ClusterState,
  entryOf,
  featureLevelOf,
  LEADER_LOCK,
  type Namespace,
  nameOf,
  openSessionOf,
} from '../cluster-state-types.ts';
import type { ClusterComponents } from '../lifecycle/index.ts';
import type { Step } from '../step.ts';
import type { LeaderView } from '../view-types.ts';

/** The maximum number of hosts that one event lists by name. */
const NAMES_PER_EVENT_MAX = 8;

/**
 * Emits `leader-changed` when the leader changes, or when we lose our lease and so no longer know
 * who leads.
 */
export class LeaderEvents {
  /** Identifies the leader that we last reported. Null if we reported no leader, or nothing yet. */
  #reportedLeader: string | null = null;

  update(leader: LeaderView | null, step: Step): void {
    const current = leader === null ? null : `${leader.id} ${leader.token} ${leader.isSelf}`;
    if (current === this.#reportedLeader) return;
    this.#reportedLeader = current;
    const { name = null, token = null, isSelf = false } = leader ?? {};
    step.emit({ type: 'leader-changed', leader: name, token, isSelf });
  }
}

/**
 * Emits an event for each lock that a new version has changed, except for the leader lock (see
 * `LeaderEvents`).
 */
export function emitLockEvents(
  { clusterState, before }: Adoption,
  { self }: ClusterComponents,
  step: Step,
): void {
  const eventFieldsOf = ({ id, lock, slot, token }: Assignment) => ({
    lock,
    slot,
    token,
    member: nameOf(clusterState, id),
    isSelf: id === self.id,
    // The event is stamped with the current time, so we flag a change that may be much older.
    ...(self.state.isCatchingUp && {
      isLate: true,
      reason: `${self.info.name} was away, and only learned of this now`,
    }),
  });
  if (before === null) return;

  for (const { name: lock, by, value } of entriesOnlyIn('stopped', clusterState, before)) {
    const verb = value === '' ? 'stopped' : value.split(' ')[0];
    step.emit({ type: 'lock-stopped', lock, reason: `${by} ${verb} it` });
  }
  for (const { name: lock } of entriesOnlyIn('stopped', before, clusterState)) {
    step.emit({ type: 'lock-started', lock, reason: 'an operator started it again' });
  }

  for (const assignment of assignmentsOnlyIn(before, clusterState)) {
    if (assignment.lock === LEADER_LOCK) continue;
    const isLost = hasLostSession(assignment.id, before, clusterState);
    step.emit({ type: isLost ? 'lock-lost' : 'lock-released', ...eventFieldsOf(assignment) });
  }
  for (const assignment of assignmentsOnlyIn(clusterState, before)) {
    if (assignment.lock === LEADER_LOCK) continue;
    step.emit({ type: 'lock-acquired', ...eventFieldsOf(assignment) });
  }
}

/**
 * Returns whether a host has lost its session (its right to hold locks), as opposed to stopping or
 * leaving cleanly. A clean exit can release the host's locks and end its session in one version,
 * and that must not look like a failover.
 */
function hasLostSession(id: NodeId, before: ClusterState, after: ClusterState): boolean {
  const number = openSessionOf(before, id)?.number;
  const session = after.sessions.find((other) => other.id === id && other.number === number);
  return session === undefined || session.end === 'fenced' || session.end === 'silent';
}

/**
 * Returns the entries (named values) of a namespace that are in `clusterState` but not in `other`.
 */
function entriesOnlyIn(
  wantedNamespace: Namespace,
  clusterState: ClusterState,
  other: ClusterState,
): readonly ClusterEntry[] {
  return clusterState.entries.filter(
    ({ namespace, name }) =>
      namespace === wantedNamespace && entryOf(other, namespace, name) === null,
  );
}

/** The reason that `describeChange` gives for this host's first cluster state. */
export const FIRST_VERSION_REASON = 'the first version that this host has seen';

/**
 * Returns the reason for a `cluster-state-changed` event. It is empty for changes such as locks and
 * sessions, which have their own events.
 */
export function describeChange({ clusterState, before }: Adoption): string {
  if (before === null) return FIRST_VERSION_REASON;
  if (clusterState.version === before.version) {
    return 'most voters had other data in this version, so this host has replaced its own';
  }

  const changes: string[] = [];
  if (clusterState.epoch !== before.epoch) {
    const names = clusterState.voters
      .slice(0, NAMES_PER_EVENT_MAX)
      .map(({ id }) => nameOf(clusterState, id));
    if (clusterState.voters.length > NAMES_PER_EVENT_MAX) names.push('…');
    changes.push(`voters: ${names.join(', ')}`);
  }
  if (clusterState.profile !== before.profile) changes.push(`profile: ${clusterState.profile}`);
  if (clusterState.failoverDelay.version !== before.failoverDelay.version) {
    changes.push(`failover delay: ${clusterState.failoverDelay.ms / 1000} s`);
  }
  if (featureLevelOf(clusterState.entries) > featureLevelOf(before.entries)) {
    changes.push("the new version's features are now available");
  }
  return changes.join('; ');
}
