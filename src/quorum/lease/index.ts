// Decides whether this agent has a lease, by the acknowledgements of its heartbeats (R3).

export { HeartbeatResponder } from './heartbeat-responder.ts';
export { Heartbeats } from './heartbeats.ts';
export { instant } from './lease.ts';
