// Simulates several hosts on one machine, and network faults between them.

export { command } from './command.ts';
export { type LiftFault, Netlab, netlabObstacle } from './netlab.ts';
export type { Noise } from './rules.ts';
