// Exports of consensus/.

export { ChangeRequests, isSettled } from './change-requests.ts';
export { NextChange } from './next-change.ts';
export { Paxos, type PaxosMessage } from './paxos.ts';
export { foundingVoters, Voters } from './voters.ts';
