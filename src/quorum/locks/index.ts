// Decides which locks this agent holds, and which host gets a free one (R8 in RULES.md).

export { groupByLock, planLockChanges } from './choose-leader-and-holders.ts';
export { OwnLocks } from './own-locks.ts';
export { type LockRequest, LockRequests } from './requests.ts';
