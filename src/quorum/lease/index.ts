// This process's lease, and the heartbeats and acks that renew it (R3 in RULES.md).

export { instant } from './ack-tracker.ts';
export { HeartbeatResponder } from './heartbeat-responder.ts';
export { Heartbeats } from './heartbeats.ts';
