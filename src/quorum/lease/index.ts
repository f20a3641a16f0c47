// This process's lease, and the heartbeats and acknowledgements that sustain it (R3).

export { HeartbeatResponder } from './heartbeat-responder.ts';
export { Heartbeats } from './heartbeats.ts';
export { instant } from './lease.ts';
