/**
 * Every simulated cluster adds this to its seed, which exposes tests that only pass by luck. The
 * simulator also runs in a browser, where there is no `process`.
 */
export const SEED_OFFSET = Number(globalThis.process?.env.SEED_OFFSET ?? 0);
