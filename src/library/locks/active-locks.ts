// Does the work that the locks of one thread share: a single timer ticks for all of them, and they
// renew and confirm their leases together. Otherwise a hundred locks would wake the program a
// hundred times as often as one.

import { clearTimeout, setTimeout } from '../../base/real-timers.ts';
import { HOST_CLOCKS, type Instant, instantOf } from '../../run/deadline.ts';
import type { HolderEffect, HolderInput, LeaseHolder } from '../../run/lease-holder.ts';
import { renewBlocking } from './blocking-renewal.ts';

/** What we need from a lock (held-lock.ts). It is active from its grant to its loss or release. */
export interface ActiveLock {
  /** The socket of the agent that granted it. */
  readonly socketPath: string;
  /** The id by which that agent knows it. */
  readonly clientId: string;
  readonly holder: Pick<LeaseHolder, 'phase' | 'tickInMs' | 'confirmWithinMs'>;
  /** Lets the holder check its deadline. Returns the effects, which have been carried out. */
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

  /** Adds a lock. Call `scheduleTick` once its holder knows of the grant. */
  add(lock: ActiveLock): void {
    this.#locks.add(lock);
  }

  delete(lock: ActiveLock): void {
    this.#locks.delete(lock);
    if (this.#locks.size > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Sets the timer for the first lock that needs a tick, unless it is already set. */
  scheduleTick(): void {
    if (this.#timer !== undefined || this.#locks.size === 0) return;
    const now = recentInstant();
    const delaysMs = [...this.#locks].map(({ holder }) => holder.tickInMs(now));
    this.#timer = setTimeout(() => this.#tickAll(), Math.min(...delaysMs));
  }

  #tickAll(): void {
    this.#timer = undefined;
    try {
      const locks = [...this.#locks];
      const notRenewing: ActiveLock[] = [];
      for (const lock of locks) {
        const [effect] = lock.tick();
        if (effect?.kind !== 'renew') notRenewing.push(lock);
      }
      // If one lock renews, all do, so that they share a request no matter when each was granted.
      if (notRenewing.length === locks.length) return;
      for (const lock of notRenewing) lock.step({ kind: 'reminder' });
    } finally {
      this.scheduleTick();
    }
  }

  /** Reminds all locks from this agent to renew their leases. */
  remindAll(socketPath: string): void {
    for (const lock of this.#locksFrom(socketPath)) lock.step({ kind: 'reminder' });
  }

  /**
   * Renews all locks from this agent in one request, without giving the event loop a turn. They
   * were all blocked together, and if each asked a hung agent in turn, the waits would add up.
   */
  confirmAll(socketPath: string, timeoutMs: number): void {
    const locks = this.#locksFrom(socketPath);
    const clients = locks.map(({ clientId }) => clientId);
    // The wait holds up every callback, so the earliest deadline limits it.
    const now = instantOf(HOST_CLOCKS);
    const limitsMs = [...this.#locks]
      .filter(({ holder }) => holder.phase === 'held')
      .map(({ holder }) => holder.confirmWithinMs(now));
    const results = renewBlocking(socketPath, clients, Math.min(timeoutMs, ...limitsMs));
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
 * The time, to within a millisecond. The boot clock comes from a file in /proc, and reading that
 * for each lock would cost more than all the rest. Only the next tick notices a suspend that began
 * within that millisecond, just as if it had begun right afterward.
 */
export function recentInstant(): Instant {
  if (lastInstant === null || Math.floor(HOST_CLOCKS.hrMs()) !== Math.floor(lastInstant.hrMs)) {
    lastInstant = instantOf(HOST_CLOCKS);
  }
  return lastInstant;
}
