// Drives all the locks of one thread from a single timer, and has them renew their leases together.
// With a timer each, a hundred locks would wake the program a hundred times as often.
//
// Each lock has a *holder*, the state machine in run/lease-holder.ts, which decides when to renew
// the lease and when the lock is lost. It takes inputs and returns effects to carry out.
//
// - A *tick* is the periodic input that makes the holder check whether its lease has expired or is
//   due for renewal.
// - A *reminder* is the input that makes the holder renew now.
// - *Confirming* is renewing with a blocking request. A holder asks to confirm after the event loop
//   has stalled.

import { clearTimeout, setTimeout } from '../../base/real-timers.ts';
import { HOST_CLOCKS, type Instant, instantOf } from '../../run/deadline.ts';
import type { HolderEffect, HolderInput, LeaseHolder } from '../../run/lease-holder.ts';
import { renewBlocking } from './blocking-renewal.ts';

/** What we need from a `HeldLock`. A lock is active from its grant to its loss or release. */
export interface ActiveLock {
  /** The socket of the agent that granted the lock. */
  readonly socketPath: string;
  /** The id that the agent has assigned to this lock's request. */
  readonly clientId: string;
  readonly holder: Pick<LeaseHolder, 'phase' | 'tickInMs' | 'confirmWithinMs'>;
  /** Passes a tick to the holder, carries out the resulting effects, and returns them. */
  tick(): readonly HolderEffect[];
  /** Passes an input to the holder, and carries out its effects. */
  step(input: HolderInput): void;
}

class ActiveLocks {
  readonly #locks = new Set<ActiveLock>();
  #timer: NodeJS.Timeout | undefined;

  has(lock: ActiveLock): boolean {
    return this.#locks.has(lock);
  }

  /** Adds a lock. Pass the grant to its holder next, and then call `scheduleTick`. */
  add(lock: ActiveLock): void {
    this.#locks.add(lock);
  }

  delete(lock: ActiveLock): void {
    this.#locks.delete(lock);
    if (this.#locks.size > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Sets the timer for the earliest tick that any lock needs, unless the timer is already set. */
  scheduleTick(): void {
    if (this.#timer !== undefined || this.#locks.size === 0) return;
    const now = recentInstant();
    const delaysMs = [...this.#locks].map(({ holder }) => holder.tickInMs(now));
    this.#timer = setTimeout(() => this.#tickAll(), Math.min(...delaysMs));
  }

  /** Ticks every lock, and sets the timer again. */
  #tickAll(): void {
    this.#timer = undefined;
    try {
      const locks = [...this.#locks];
      const notRenewing: ActiveLock[] = [];
      for (const lock of locks) {
        const [effect] = lock.tick();
        if (effect?.kind !== 'renew') notRenewing.push(lock);
      }
      // If any lock has started a renewal, remind the others, so that their renewals go out in the
      // same request.
      if (notRenewing.length === locks.length) return;
      for (const lock of notRenewing) lock.step({ kind: 'reminder' });
    } finally {
      this.scheduleTick();
    }
  }

  /** Reminds all locks from the agent at `socketPath` to renew their leases. */
  remindAll(socketPath: string): void {
    for (const lock of this.#locksFrom(socketPath)) lock.step({ kind: 'reminder' });
  }

  /**
   * Renews all locks from the agent at `socketPath` in one blocking request. A blocked event loop
   * delays all locks alike, so they tend to need confirming at the same time. If each lock asked a
   * hung agent separately, the timeouts would add up.
   */
  confirmAll(socketPath: string, timeoutMs: number): void {
    const locks = this.#locksFrom(socketPath);
    const clientIds = locks.map(({ clientId }) => clientId);
    // While we block, no callback can learn that its lock is lost. So the held lock with the
    // earliest deadline limits the timeout.
    const now = instantOf(HOST_CLOCKS);
    const timeoutLimitsMs = [...this.#locks]
      .filter(({ holder }) => holder.phase === 'held')
      .map(({ holder }) => holder.confirmWithinMs(now));
    const results = renewBlocking(socketPath, clientIds, Math.min(timeoutMs, ...timeoutLimitsMs));
    for (const [i, lock] of locks.entries()) {
      lock.step({ kind: 'confirmed', client: lock.clientId, result: results[i]! });
    }
  }

  #locksFrom(socketPath: string): readonly ActiveLock[] {
    return [...this.#locks].filter((lock) => lock.socketPath === socketPath);
  }
}

export const activeLocks = new ActiveLocks();

let lastInstant: Instant | null = null;

/**
 * Returns the current time, cached for up to a millisecond. An `Instant` includes the uptime, which
 * we read from /proc. Reading it for each lock would cost more than the rest of a tick.
 *
 * If the machine is suspended within that millisecond, the cached time hides the suspend. That is
 * harmless: the next tick notices the suspend, as if it had begun a moment later.
 */
export function recentInstant(): Instant {
  if (lastInstant === null || Math.floor(HOST_CLOCKS.hrMs()) !== Math.floor(lastInstant.hrMs)) {
    lastInstant = instantOf(HOST_CLOCKS);
  }
  return lastInstant;
}
