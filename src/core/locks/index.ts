// Decides which locks this agent holds, and which host gets a free one (R8).

export { lockChanges } from './assignment.ts';
export { Locks } from './locks.ts';
export { type LockRequest, LockRequests } from './requests.ts';
