// Exponential backoff, tracked per key. Some member lists can never agree, for example because one
// agent refuses a tag. The backoff keeps the agents from constantly asking each other about it.

import type { MonotonicMs } from '../../base/pure/monotonic.ts';

const WAIT_MS = { min: 250, max: 60_000 };
/**
 * The wait starts doubling after this many attempts. Packet loss alone can make many attempts in a
 * row fail.
 */
const ATTEMPTS_BEFORE_DOUBLING = 16;
const KEYS_MAX = 4096;

export class Backoff {
  readonly #attempts = new Map<number, { readonly count: number; readonly nextAt: number }>();

  /** Records an attempt and returns true, or returns false if it's too early for one. */
  tryAttempt(key: number, now: MonotonicMs): boolean {
    const { count, nextAt } = this.#attempts.get(key) ?? { count: 0, nextAt: now };
    if (now < nextAt) return false;
    if (this.#attempts.size === KEYS_MAX) this.#attempts.clear();
    const waitMs = Math.min(
      WAIT_MS.min * 2 ** Math.max(0, count - ATTEMPTS_BEFORE_DOUBLING),
      WAIT_MS.max,
    );
    this.#attempts.set(key, { count: count + 1, nextAt: now + waitMs });
    return true;
  }

  reset(key: number): void {
    this.#attempts.delete(key);
  }
}
