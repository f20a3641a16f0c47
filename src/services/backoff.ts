// Decides how long a host waits before retrying a service that failed on it.

/**
 * The pauses after the first, second and later failed turns. The last value repeats. A *turn* is
 * one attempt to get the lock and run the service (service.ts). Even the shortest pause lets
 * another host take over, because a failed turn puts us at the back of the lock's queue.
 */
const PAUSES_MS = [1000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000];
/** When a run of at least this length ends, we forget the earlier failures. */
export const STABLE_AFTER_MS = 600_000;

export class Backoff {
  #failureCount = 0;
  #pauseCount = 0;

  /** The number of failures since the end of the last run of `STABLE_AFTER_MS` or more. */
  get failureCount(): number {
    return this.#failureCount;
  }

  /**
   * Resets the failure count and the pauses if the service ran for at least `STABLE_AFTER_MS`. Call
   * this whenever the service stops running. Call it before `recordFailure`, or the reset would
   * also erase the failure that ended the run.
   */
  recordRun(ranMs: number): void {
    if (ranMs < STABLE_AFTER_MS) return;
    this.#failureCount = 0;
    this.#pauseCount = 0;
  }

  /**
   * Counts one failure. A turn can have several, because we restart a failed unit a few times
   * before we give up the lock.
   */
  recordFailure(): void {
    this.#failureCount += 1;
  }

  /** Counts a failed turn, and returns how long to pause after it. */
  nextPauseMs(): number {
    this.#pauseCount += 1;
    return PAUSES_MS[Math.min(this.#pauseCount, PAUSES_MS.length) - 1]!;
  }

  /** Makes the next pause the shortest one. */
  resetPause(): void {
    this.#pauseCount = 0;
  }
}
