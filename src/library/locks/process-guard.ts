// Implements `overrun: 'kill'`: kills this process if a callback runs on for too long after losing
// its lock.
//
// An AbortSignal can't interrupt a blocked event loop. A callback in a long computation could write
// its result after another host has taken the lock. So a second process, the *guard*
// (run/deadline-guard.ts), kills ours at a deadline. Each renewal postpones that deadline.
//
// The locks of a thread share one guard, which watches their earliest deadline. Starting the guard
// takes longer than getting a lock, so we start it at the first request rather than at the grant.

import { hrMs } from '../../base/boot-clock.ts';
import { DeadlineGuard, guardScript } from '../../run/deadline-guard.ts';
import { LockError } from '../cluster.ts';

/** What the guard needs from a lock that has `overrun: 'kill'`. */
export interface GuardedLock {
  readonly name: string;
  /** Called if the guard has failed. */
  lose(error: LockError): void;
}

interface KillDeadline {
  /** When the guard kills the process, on the clock of `hrMs()`. */
  readonly killsAtMs: number;
  /** How long the callback will have outlived the lock by then, or null while the lock is held. */
  readonly afterLossMs: number | null;
}

/**
 * The text that the guard prints. We pass it in the environment rather than in the script, so that
 * `pkill -f quorate` doesn't match the guard's command line.
 */
const MESSAGES = {
  killed: `quorate: killed process ${process.pid}`,
  hint: 'stop the work when lock.signal aborts, and move anything that blocks the event loop to a worker thread',
};

/** Extending the deadline by less than this isn't worth a message to the guard. */
const NEGLIGIBLE_EXTENSION_MS = 20;

class ProcessGuard {
  readonly #deadlines = new Map<GuardedLock, KillDeadline>();
  #guard: DeadlineGuard | null = null;
  /** The deadline that we last sent to the guard. */
  #sentDeadlineMs = Number.POSITIVE_INFINITY;

  /** Starts the guard, unless we already have one. */
  start(): void {
    this.#guard ??= new DeadlineGuard({
      killScript: guardScript('kill-parent.sh'),
      nodeKillScript: guardScript('kill-parent.cjs'),
      env: { program: String(process.pid), ...MESSAGES },
      // Don't kill the process when the pipe to the guard closes. That also happens if only this
      // worker thread exits. The thread's callbacks stop with it, so the other threads may keep
      // running.
      killsAtPipeEnd: false,
      killInMs: () => {
        this.#sentDeadlineMs = this.#earliestDeadline()?.[1].killsAtMs ?? Number.POSITIVE_INFINITY;
        return this.#sentDeadlineMs - hrMs();
      },
      note: () => killMessageOf(this.#earliestDeadline()),
      onFailure: (reason) => {
        this.#guard = null;
        for (const lock of this.#deadlines.keys()) lock.lose(noGuardError(reason));
      },
    });
  }

  /** Throws a LockError if no guard could kill this process. */
  requireKillable(): void {
    if (process.pid === 1) {
      throw noGuardError(
        'the first process of a container cannot be killed from inside',
        'start the container with `docker run --init`',
      );
    }
  }

  /**
   * Starts the guard if necessary, and waits until it runs. Throws a LockError if it can't start.
   */
  async ready(): Promise<void> {
    this.start();
    const guard = this.#guard;
    await guard?.ready.catch(({ message }) => {
      // Another request may already have started a replacement.
      if (this.#guard === guard) this.#guard = null;
      throw noGuardError(message);
    });
  }

  /**
   * Arranges for this process to be killed in `ms`, unless the lock's deadline is moved or removed
   * first. Pass `afterLossMs` (see `KillDeadline`) if the lock is already lost.
   */
  killIn(lock: GuardedLock, ms: number, afterLossMs: number | null = null): void {
    this.#deadlines.set(lock, { killsAtMs: hrMs() + ms, afterLossMs });
    this.start();
    // After a loss, always send an update. The deadline may barely move, but the guard's message
    // changes.
    if (afterLossMs === null) this.#updateGuard();
    else this.#guard?.sendDeadline();
  }

  cancelKill(lock: GuardedLock): void {
    if (this.#deadlines.delete(lock)) this.#updateGuard();
  }

  /** Sends the earliest deadline to the guard, unless it is the same or only negligibly later. */
  #updateGuard(): void {
    const killsAtMs = this.#earliestDeadline()?.[1].killsAtMs ?? Number.POSITIVE_INFINITY;
    if (
      killsAtMs < this.#sentDeadlineMs ||
      killsAtMs > this.#sentDeadlineMs + NEGLIGIBLE_EXTENSION_MS
    ) {
      this.#guard?.sendDeadline();
    }
  }

  #earliestDeadline(): readonly [GuardedLock, KillDeadline] | undefined {
    let earliest: readonly [GuardedLock, KillDeadline] | undefined;
    for (const entry of this.#deadlines) {
      if (earliest === undefined || entry[1].killsAtMs < earliest[1].killsAtMs) earliest = entry;
    }
    return earliest;
  }
}

export const processGuard = new ProcessGuard();

/** Returns the explanation that the guard prints if it kills us at this deadline. */
function killMessageOf(earliest: readonly [GuardedLock, KillDeadline] | undefined): string {
  if (earliest === undefined) return '';
  const [{ name }, { killsAtMs, afterLossMs }] = earliest;
  if (afterLossMs !== null) {
    return `it kept running for ${formatSeconds(afterLossMs)} after losing the lock ${name}`;
  }
  return `it did not respond for ${formatSeconds(killsAtMs - hrMs())} while it held the lock ${name}`;
}

function formatSeconds(ms: number): string {
  return `${(Math.max(0, ms) / 1000).toFixed(1)} s`;
}

function noGuardError(reason: string, remedy = 'try again'): LockError {
  return new LockError(
    'no-guard',
    `cannot start the guard process for overrun: 'kill': ${reason}`,
    `${remedy}. Or remove overrun: 'kill'; a callback can then continue while another host holds the lock`,
  );
}
