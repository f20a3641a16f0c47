// Limits how many lock requests and releases this program sends to its agent at a time.
//
// A hundred requests at once can keep a slow agent too busy to renew the locks that we already
// hold. So each request or release waits here for a *permit*. Renewals don't need a permit.
//
// Permits normally go to the oldest waiter. That fails if requests with timeouts arrive faster than
// the agent grants them: the oldest waiter is then always about to time out, so no request gets its
// lock. So while requests are being canceled, most permits go to the newest waiter ("adaptive LIFO"
// in Maurer's "Fail at Scale"). lock-queue.ts still keeps requests for the same lock in order.

/**
 * The number of permits in each semaphore. More would let the voters decide more locks at once, but
 * a slow agent would answer renewals later.
 */
export const PERMIT_COUNT = 8;
/**
 * How many permits in a row may go to the newest waiters. Then the oldest gets one, so that a
 * request without a timeout can't starve.
 */
const NEWEST_IN_A_ROW_MAX = 7;

const semaphores = new Map<string, Semaphore>();

/**
 * Returns the semaphore for requests or releases to one agent. Releases have their own semaphore.
 * Otherwise requests could use up the permits while they wait for a lock that we are trying to
 * release.
 */
export function permitsFor(purpose: 'request' | 'release', socketPath: string): Semaphore {
  const key = `${purpose} ${socketPath}`;
  const semaphore = semaphores.get(key) ?? new Semaphore();
  semaphores.set(key, semaphore);
  return semaphore;
}

class Semaphore {
  /** The permits in use, each identified by the `admit` function of the waiter that got it. */
  readonly #permitsInUse = new Set<() => void>();
  readonly #waiters: (() => void)[] = [];
  /** Whether a request has been canceled since the oldest waiter last got a permit. */
  #hasSeenCancellation = false;
  /** How many more permits go to the newest waiters before the oldest gets one. */
  #permitsLeftForNewest = 0;

  /**
   * Waits for a permit, and returns a function that releases it. Calling that function twice is
   * safe. Rejects if `signal` aborts first.
   */
  acquire(signal: AbortSignal): Promise<() => void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const cancel = (): void => {
        this.#waiters.splice(this.#waiters.indexOf(admit), 1);
        this.#hasSeenCancellation = true;
        reject(signal.reason);
      };
      const admit = (): void => {
        signal.removeEventListener('abort', cancel);
        this.#permitsInUse.add(admit);
        resolve(() => {
          const wasHeld = this.#permitsInUse.delete(admit);
          if (wasHeld && signal.aborted) this.#hasSeenCancellation = true;
          this.#admitNext();
        });
      };
      signal.addEventListener('abort', cancel);
      this.#waiters.push(admit);
      this.#admitNext();
    });
  }

  /** Gives a free permit, if any, to the oldest or the newest waiter. */
  #admitNext(): void {
    if (this.#permitsInUse.size >= PERMIT_COUNT) return;
    if (this.#permitsLeftForNewest > 0) {
      this.#permitsLeftForNewest -= 1;
      this.#waiters.pop()?.();
    } else {
      if (this.#hasSeenCancellation) this.#permitsLeftForNewest = NEWEST_IN_A_ROW_MAX;
      this.#hasSeenCancellation = false;
      this.#waiters.shift()?.();
    }
  }
}
