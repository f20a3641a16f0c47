// Decides which change of the cluster state a voter proposes, such as the end of a failed host's session, and runs Paxos for it.

export { ChangeRequests, isSettled } from './change-requests.ts';
export { NextChange } from './next-change.ts';
export { Paxos, type PaxosMessage } from './paxos.ts';
export { bootstrapVoters, Voters } from './voters.ts';
