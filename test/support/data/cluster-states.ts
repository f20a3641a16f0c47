// Builds cluster states and their parts for tests. The *cluster state* is the document that the
// voters agree on. A host is identified by a small number, its *ordinal*, from which members.ts
// derives its id and address. Host 3 is named n3.

import { genesis, NO_CHANGE } from '../../../src/quorum/cluster-state/index.ts';
import {
  type Assignment,
  type Ballot,
  type Change,
  type ClusterEntry,
  type ClusterState,
  LEADER_LOCK,
  LEADER_REQUEST,
  type NodeId,
  type Session,
  type Voter,
} from '../../../src/quorum/index.ts';
import { idOf, infoOf, plainIncarnation } from './members.ts';

export function voterOf(ordinal: number): Voter {
  return { id: idOf(ordinal), name: `n${ordinal}` };
}

/** Returns a cluster state with these voters. By default, `version` and `epoch` are both 1. */
export function clusterStateOfVoters(
  ordinals: readonly number[],
  overrides: Partial<ClusterState> = {},
): ClusterState {
  return { ...genesis(ordinals.map(voterOf), 'lan', 7), ...overrides };
}

/** Returns a change to the cluster state that does only what `fields` specifies. */
export function changeOf(fields: Partial<Change>): Change {
  return { ...NO_CHANGE, ...fields };
}

/**
 * Returns a *session*, the right of one agent process to run workloads, for this host. The session
 * is open unless `overrides` sets `end`.
 */
export function sessionFor(ordinal: number, overrides: Partial<Session> = {}): Session {
  return {
    id: idOf(ordinal),
    incarnation: plainIncarnation(ordinal),
    ...infoOf(ordinal),
    number: 1,
    end: null,
    ...overrides,
  };
}

/** Returns the lock assignment that makes the host `id` the leader. */
export function leaderAssignmentOf(id: NodeId, token: number): Assignment {
  return { lock: LEADER_LOCK, slot: 1, slots: 1, request: LEADER_REQUEST, id, token };
}

/** Returns a Paxos ballot of this host. Pass another `processNumber` if the host has restarted. */
export function ballotOf(round: number, ordinal = 0, sequence = 1, processNumber = 1): Ballot {
  return {
    round,
    id: idOf(ordinal),
    incarnation: plainIncarnation(ordinal, processNumber),
    sequence,
  };
}

/**
 * Returns an *entry*, a small named value in the cluster state. For example, an entry in the
 * namespace `drained` marks the host `name` as drained.
 */
export function entryAbout(
  namespace: ClusterEntry['namespace'],
  name: string,
  overrides: Partial<ClusterEntry> = {},
): ClusterEntry {
  return {
    namespace,
    name,
    value: '',
    by: 'anna',
    token: 0,
    sinceS: 1,
    untilS: 0,
    version: 1,
    ...overrides,
  };
}
