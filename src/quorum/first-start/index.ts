// Turns new hosts into exactly one cluster (R11 in RULES.md). Start at verdicts.ts.

export { Founder } from './founder.ts';
export { NewHost, REJOINING } from './new-host.ts';
export type { FounderVerdict } from './verdicts.ts';
