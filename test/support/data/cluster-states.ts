// Builds cluster states, changes and ballots for tests. Voters are identified by ordinal.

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

/** A cluster state with these voters; version and epoch are 1 by default. */
export function clusterStateOfVoters(
  ordinals: readonly number[],
  change: Partial<ClusterState> = {},
): ClusterState {
  return { ...genesis(ordinals.map(voterOf), 'lan', 7), ...change };
}

export function changeOf(part: Partial<Change>): Change {
  return { ...NO_CHANGE, ...part };
}

/** An open session. */
export function sessionFor(ordinal: number, change: Partial<Session> = {}): Session {
  return {
    id: idOf(ordinal),
    incarnation: plainIncarnation(ordinal),
    ...infoOf(ordinal),
    number: 1,
    end: null,
    ...change,
  };
}

export function leadOf(id: NodeId, token: number): Assignment {
  return { lock: LEADER_LOCK, slot: 1, slots: 1, request: LEADER_REQUEST, id, token };
}

/** `process` tells apart several processes with the same id. */
export function ballotOf(round: number, ordinal = 0, sequence = 1, process = 1): Ballot {
  return { round, id: idOf(ordinal), incarnation: plainIncarnation(ordinal, process), sequence };
}

export function entryAbout(
  namespace: ClusterEntry['namespace'],
  name: string,
  change: Partial<ClusterEntry> = {},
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
    ...change,
  };
}
