// Simulated hosts on one machine, and faults of the network between them.

export { command } from './command.ts';
export { type Lift, Netlab, netlabObstacle } from './netlab.ts';
export type { Noise } from './rules.ts';
