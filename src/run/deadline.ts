// The deadline by which a command or callback must stop, enforced without the agent (R3 and R4 in
// quorum/RULES.md).
//
// The agent tells its clients how much of the lease is left. It is tempting to count that from when
// the answer arrives, but suppose a client on host A is paused for ten seconds with an answer
// waiting in its socket. It wakes up, reads "three seconds left", and carries on, although host B
// took over long ago. So we count from just before the request was *sent*.
//
// That keeps the deadline within the agent's lease. Let T_lease be the length of a lease. Agent and
// client share two `Clocks`. Let Δ(a→b) be the time from a to b on one of them.
//
// - The lease starts with a heartbeat sent at e, and ends when either clock shows T_lease since e.
// - The client sends a request at s. At some c ≥ s, the agent answers with what is left of the
//   lease: r = T_lease − Δ(e→c), using the larger Δ and rounding down.
// - The deadline passes when either clock shows r since s.
//
// Clocks never run backward, so at any time x before the deadline, on each clock,
//
//   Δ(e→x) = Δ(e→c) + Δ(c→x) ≤ Δ(e→c) + Δ(s→x) < Δ(e→c) + r ≤ T_lease
//
// and the lease is still valid. Every such deadline is safe, so we keep the latest. A message that
// the agent sends unasked has no s, so it can't move the deadline.

import { bootMs, hrMs } from '../base/boot-clock.ts';

/** The smallest extension worth passing on to deadline-guard.ts or kernel-fence.ts. */
export const DEADLINE_STEP_MS = 100;

export interface Clocks {
  /** Monotonic, but stands still while the machine is suspended. */
  hrMs(): number;
  /** The uptime, which on Linux keeps counting during a suspend. Its resolution is 10 ms. */
  bootMs(): number;
}

/** A reading of both clocks. */
export interface Instant {
  readonly hrMs: number;
  readonly bootMs: number;
}

export const HOST_CLOCKS: Clocks = { hrMs, bootMs };

export function instantOf(clocks: Clocks): Instant {
  return { hrMs: clocks.hrMs(), bootMs: clocks.bootMs() };
}

/** Returns the time between two instants, on whichever clock has advanced further. */
export function msBetween(since: Instant, now: Instant): number {
  return Math.max(now.hrMs - since.hrMs, now.bootMs - since.bootMs);
}

export function msSince(since: Instant, clocks: Clocks): number {
  return msBetween(since, instantOf(clocks));
}

export class Deadline {
  #sentAt: Instant | null = null;
  #durationMs = 0;

  /**
   * Returns the time left: negative once the deadline has passed, and −∞ before the first lease.
   */
  leftMs(now: Instant): number {
    return this.#sentAt === null
      ? Number.NEGATIVE_INFINITY
      : this.#durationMs - msBetween(this.#sentAt, now);
  }

  /**
   * Sets the deadline to `sentAt + remainingMs`, if that is later. Take `sentAt` before sending.
   */
  extend(sentAt: Instant, remainingMs: number, now: Instant): void {
    if (remainingMs - msBetween(sentAt, now) <= this.leftMs(now)) return;
    this.#sentAt = sentAt;
    this.#durationMs = remainingMs;
  }
}
