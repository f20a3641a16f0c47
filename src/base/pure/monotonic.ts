// Times of a monotonic clock. The core never reads a clock: it gets the time as an argument.

declare const brand: unique symbol;

/** Milliseconds of a monotonic clock. Only comparable with other values of the same clock. */
export type MonotonicMs = number & { readonly [brand]: 'MonotonicMs' };

export const NEVER = Number.POSITIVE_INFINITY as MonotonicMs;
export const LONG_AGO = Number.NEGATIVE_INFINITY as MonotonicMs;

export function at(ms: number): MonotonicMs {
  return ms as MonotonicMs;
}

/** One step of a counter. A counter is the time since the start of the process, in ticks. */
export const TICK_MS = 10;
