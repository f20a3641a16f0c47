// Chooses the next change to the cluster state, such as declaring a host failed, and runs Paxos to
// decide it.

export { ChangeRequests, isSettled } from './change-requests.ts';
export { Housekeeping } from './housekeeping.ts';
export { NextChange } from './next-change.ts';
export { Paxos } from './paxos.ts';
export { ProposerSchedule } from './proposer-schedule.ts';
export { VoterTracker } from './voters.ts';
