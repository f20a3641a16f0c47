// Decides how long a host waits before retrying a service that failed on it.

/**
 * The pauses after the first, second and later failed turns. A *turn* is one attempt to get the
 * service's lock and run the service (service.ts). The last value repeats. A host that has failed
 * goes to the back of the lock's queue, so even the shortest pause lets another host take over.
 */
const PAUSES_MS = [1000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000];
/** Once a service has run for this long, its earlier failures are forgotten. */
export const STABLE_AFTER_MS = 600_000;

export class Backoff {
  #failureCount = 0;
  #pauseCount = 0;

  /** How often the service has failed since it last ran for ten minutes. */
  get failureCount(): number {
    return this.#failureCount;
  }

  /**
   * Resets the failure count and the pauses if the run that has just ended was long enough. Call
   * this whenever the service stops running, for whatever reason, and before `recordFailure`.
   */
  recordRun(ranMs: number): void {
    if (ranMs < STABLE_AFTER_MS) return;
    this.#failureCount = 0;
    this.#pauseCount = 0;
  }

  /**
   * Counts one failure. A turn can have several, because a unit that fails is restarted on the same
   * host a few times before the turn ends.
   */
  recordFailure(): void {
    this.#failureCount += 1;
  }

  /** Returns the length of the pause after a failed turn. Pauses grow to at most five minutes. */
  beginPause(): number {
    this.#pauseCount += 1;
    return PAUSES_MS[Math.min(this.#pauseCount, PAUSES_MS.length) - 1]!;
  }

  /** Makes the next pause the shortest one. */
  resetPause(): void {
    this.#pauseCount = 0;
  }
}
