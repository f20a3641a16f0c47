// Emits events about the leader, locks and changes of the cluster state.

import type { NodeId } from '../../base/pure/ids.ts';
import type { Adoption } from '../cluster-state/index.ts';
import {
  type Assignment,
  type ClusterEntry,
  type ClusterState,
  entryOf,
  featureLevelOf,
  LEADER_LOCK,
  type Namespace,
  nameOf,
  sessionOf,
} from '../cluster-state-types.ts';
import type { ClusterComponents } from '../lifecycle/index.ts';
import { byLock } from '../locks/index.ts';
import type { Step } from '../step.ts';
import type { LeaderView } from '../view.ts';

const NAMED_MAX = 8;

export class LeaderEvents {
  #last: string | null = null;

  update(leader: LeaderView | null, step: Step): void {
    const current = leader === null ? null : `${leader.id} ${leader.token} ${leader.isSelf}`;
    if (current === this.#last) return;
    this.#last = current;
    const { name = null, token = null, isSelf = false } = leader ?? {};
    step.emit({ type: 'leader-changed', leader: name, token, isSelf });
  }
}

/** Emits events for stopped, started, acquired, released and lost locks. The lock `leader` has its own event, `leader-changed`. */
export function emitLockEvents(
  { clusterState, before }: Adoption,
  { self }: ClusterComponents,
  step: Step,
): void {
  const described = ({ id, lock, slot, token }: Assignment) => ({
    ...{ lock, slot, token, holder: nameOf(clusterState, id) },
    isSelf: id === self.id,
  });
  if (before !== null) {
    for (const { name: lock, by, value } of newEntries('stopped', clusterState, before))
      step.emit({
        type: 'lock-stopped',
        lock,
        reason: `${by} ${value === '' ? 'stopped' : value.split(' ')[0]} it`,
      });
    for (const { name: lock } of newEntries('stopped', before, clusterState))
      step.emit({ type: 'lock-started', lock, reason: 'an operator started it again' });
  }
  const [heldNow, heldBefore] = [
    byLock(clusterState.assignments),
    byLock(before?.assignments ?? []),
  ];
  for (const assignment of before?.assignments ?? []) {
    if (assignment.lock === LEADER_LOCK || isIn(heldNow, assignment)) continue;
    const hasEnded =
      sessionOf(clusterState, assignment.id)?.number !== sessionOf(before, assignment.id)?.number;
    step.emit({ type: hasEnded ? 'lock-lost' : 'lock-released', ...described(assignment) });
  }
  for (const assignment of clusterState.assignments) {
    if (assignment.lock === LEADER_LOCK || before === null || isIn(heldBefore, assignment))
      continue;
    step.emit({ type: 'lock-acquired', ...described(assignment) });
  }
}

function newEntries(
  about: Namespace,
  clusterState: ClusterState,
  other: ClusterState,
): readonly ClusterEntry[] {
  return clusterState.entries.filter(
    ({ namespace, name }) => namespace === about && entryOf(other, namespace, name) === null,
  );
}

function isIn(
  held: ReadonlyMap<string, readonly Assignment[]>,
  { lock, slot, token }: Assignment,
): boolean {
  return held.get(lock)?.some((one) => one.slot === slot && one.token === token) === true;
}

/** Votes and failures. Other changes have events of their own. */
export function describeChange({ clusterState, before }: Adoption): string {
  if (before === null) return 'the first that this host knows';
  if (clusterState.version === before.version)
    return 'most voters had other data in this version, so this host has replaced its own';
  const listed = (members: readonly { readonly id: NodeId }[]): string => {
    const shown = members.slice(0, NAMED_MAX).map(({ id }) => nameOf(clusterState, id));
    return [...shown, ...(members.length > NAMED_MAX ? ['…'] : [])].join(', ');
  };
  const failed = clusterState.sessions.filter(
    ({ id, end }) => end === 'silent' && sessionOf(before, id) !== null,
  );
  const changes: string[] = [];
  if (failed.length > 0) changes.push(`declared failed: ${listed(failed)}`);
  if (clusterState.epoch !== before.epoch) changes.push(`voters: ${listed(clusterState.voters)}`);
  if (clusterState.failoverDelay.version !== before.failoverDelay.version)
    changes.push(`failover delay: ${clusterState.failoverDelay.ms / 1000} s`);
  if (featureLevelOf(clusterState.entries) > featureLevelOf(before.entries))
    changes.push('the functions of the new version can be used');
  return changes.join('; ');
}
