// Monotonic time. The protocol's code (membership and quorum) never reads a clock. Its caller
// passes the time in, so that the simulator can run the same code.

declare const brand: unique symbol;

/** Milliseconds on a monotonic clock. Only values from the same clock can be compared. */
export type MonotonicMs = number & { readonly [brand]: 'MonotonicMs' };

export const NEVER = Number.POSITIVE_INFINITY as MonotonicMs;
export const LONG_AGO = Number.NEGATIVE_INFINITY as MonotonicMs;

export function asMonotonic(ms: number): MonotonicMs {
  return ms as MonotonicMs;
}

/** A process's heartbeat counter is its uptime in units of this length. */
export const COUNTER_TICK_MS = 10;
