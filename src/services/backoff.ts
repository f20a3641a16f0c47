// Decides how long a host waits before retrying a service that failed on it.

/** A host that failed is chosen last, so even the shortest pause lets another one take over. */
const PAUSES_MS = [1000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000];
/** A service that has run this long starts over with a clean record. */
export const STABLE_AFTER_MS = 600_000;

export class Backoff {
  #failureCount = 0;
  #pauseCount = 0;

  /** How often the service has failed since it last ran for ten minutes. */
  get failureCount(): number {
    return this.#failureCount;
  }

  /**
   * Call this whenever the service stops running, for whatever reason. By the time that a failed
   * check counts as a failure, the service has already been stopped.
   */
  recordRun(ranMs: number): void {
    if (ranMs < STABLE_AFTER_MS) return;
    this.#failureCount = 0;
    this.#pauseCount = 0;
  }

  /** A turn can have several failures, because a unit is restarted in place a few times. */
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
