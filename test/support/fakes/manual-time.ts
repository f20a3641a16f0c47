// Clocks and timers that only advance when the test says so.

import { asMonotonic, type MonotonicMs } from '../../../src/quorum/index.ts';

/** How far the wall clock is ahead of the monotonic clock. This puts the date in September 2026. */
const WALL_CLOCK_OFFSET_MS = 1_790_000_000_000;

interface Timer {
  readonly atMs: number;
  readonly callback: () => void;
}

/**
 * Stands in for the clocks of a real host. `nowMs` and `hrMs` are monotonic clocks that stop while
 * the machine is suspended, whereas `bootMs` keeps counting.
 */
export class ManualTime {
  #monotonicMs = 10_000;
  /** How far `bootMs` is ahead of the monotonic clock. */
  #bootOffsetMs = 50_000;
  readonly #timers = new Set<Timer>();

  nowMs = (): MonotonicMs => asMonotonic(this.#monotonicMs);
  hrMs = (): number => this.#monotonicMs;
  bootMs = (): number => this.#monotonicMs + this.#bootOffsetMs;
  wallClockMs = (instant: MonotonicMs): number => instant + WALL_CLOCK_OFFSET_MS;

  /** Sets a timer that fires after `ms`, and returns a function that cancels it. */
  after = (ms: number, callback: () => void): (() => void) => {
    const timer = { atMs: this.#monotonicMs + ms, callback };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  };

  get timerCount(): number {
    return this.#timers.size;
  }

  /** Advances the clocks, and runs all timers that become due, in order. */
  pass(ms: number): void {
    const endMs = this.#monotonicMs + ms;
    for (;;) {
      const [next] = [...this.#timers]
        .filter(({ atMs }) => atMs <= endMs)
        .sort((a, b) => a.atMs - b.atMs);
      if (next === undefined) break;
      this.#timers.delete(next);
      this.#monotonicMs = Math.max(this.#monotonicMs, next.atMs);
      next.callback();
    }
    this.#monotonicMs = endMs;
  }

  /** Simulates a suspend of the machine. Only `bootMs` advances, and no timer fires. */
  suspend(ms: number): void {
    this.#bootOffsetMs += ms;
  }
}
