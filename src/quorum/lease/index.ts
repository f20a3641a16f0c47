// This process's lease, and the heartbeats and acknowledgements that sustain it (R3).

export { instant } from './ack-tracker.ts';
export { HeartbeatResponder } from './heartbeat-responder.ts';
export { Heartbeats } from './heartbeats.ts';
