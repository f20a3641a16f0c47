// The replicated cluster state: which changes are valid, and how new versions are decided, adopted
// and passed on (R5).

export { applyChange, ENDED_MAX, genesis, NO_CHANGE, withEntry } from './change-rules.ts';
export { Attempt, NO_POLL, type Poll } from './paxos-proposer.ts';
export { type Adoption, Replica } from './replica.ts';
export { ClusterStateReplicator } from './replicator.ts';
