// Limits how much work this program gives its agent at a time.
//
// A hundred requests at once keep a slow agent too busy to renew the locks that we already hold,
// and so do the hundred releases that follow. So each needs a permit, and the rest wait here, where
// they cost the agent nothing. Renewals need none.

/** With more, the voters decide more locks at once, but a slow agent answers renewals later. */
export const PERMITS = 8;

const semaphores = new Map<string, Semaphore>();

/** Releases have permits of their own, because the requests may be waiting for one of them. */
export function permitsFor(purpose: 'request' | 'release', socketPath: string): Semaphore {
  const key = `${purpose} ${socketPath}`;
  const semaphore = semaphores.get(key) ?? new Semaphore();
  semaphores.set(key, semaphore);
  return semaphore;
}

class Semaphore {
  readonly #holders = new Set<() => void>();
  readonly #waiters: (() => void)[] = [];

  /**
   * Waits for a permit, and returns the function that releases it, which is safe to call more than
   * once. Rejects if `signal` aborts first.
   */
  acquire(signal: AbortSignal): Promise<() => void> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const cancel = (): void => {
        this.#waiters.splice(this.#waiters.indexOf(admit), 1);
        reject(signal.reason);
      };
      const admit = (): void => {
        signal.removeEventListener('abort', cancel);
        this.#holders.add(admit);
        resolve(() => {
          this.#holders.delete(admit);
          this.#admitNext();
        });
      };
      signal.addEventListener('abort', cancel);
      this.#waiters.push(admit);
      this.#admitNext();
    });
  }

  #admitNext(): void {
    if (this.#holders.size < PERMITS) this.#waiters.shift()?.();
  }
}
