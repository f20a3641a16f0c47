/**
 * A number that every simulated cluster adds to its random seed. Set the environment variable of
 * the same name to expose tests that only pass by luck.
 *
 * `process` may be undefined, because the simulator also runs in a browser.
 */
export const SEED_OFFSET = Number(globalThis.process?.env.SEED_OFFSET ?? 0);
