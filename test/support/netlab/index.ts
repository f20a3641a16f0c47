// Simulated hosts on one machine, and faults of the network between them.

export { command } from './command.ts';
export { type Lift, Netlab, netlabObstacle, type Traffic } from './netlab.ts';
export { type Counted, type Drop, dropRules, type Noise, readCounters, trafficRules } from './rules.ts';
