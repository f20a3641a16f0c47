// A clock for comparing times across processes. `performance.now()` starts at 0 in each process,
// whereas CLOCK_MONOTONIC is shared by the whole machine.

/** Returns the milliseconds since the machine started, not counting time spent suspended. */
export function sharedNowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Converts a wall-clock time to this clock, assuming the wall clock hasn't been set since. */
export function wallToSharedMs(wallClockMs: number): number {
  return wallClockMs + (sharedNowMs() - Date.now());
}
