// Decides whether this agent has a lease, by the acknowledgements of its heartbeats (R3).

export { Answers } from './answers.ts';
export { Heartbeats } from './heartbeats.ts';
export { instant } from './lease.ts';
