// Decides which changes of the cluster state are valid, and when this agent uses a new version (R5).

export { applyChange, ENDED_MAX, genesis, NO_CHANGE, withEntry } from './change-rules.ts';
export { Attempt, NO_POLL, type Poll } from './paxos-proposer.ts';
export { type Adoption, Replica } from './replica.ts';
export { ClusterStateReplicator } from './replicator.ts';
