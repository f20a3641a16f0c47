// Tells a program that waits for a lock whether its event loop is being blocked. A grant has no
// known age, so this is the only sign that it may be about to expire.

const CHECK_MS = 250;
/** With shorter turns than this, there is time to take up a grant in the ordinary way. */
const BLOCKED_MS = 750;

export class BlockWatch {
  #checkedAtMs = performance.now();
  #lastGapMs = 0;
  readonly #timer = setInterval(() => {
    const nowMs = performance.now();
    this.#lastGapMs = nowMs - this.#checkedAtMs;
    this.#checkedAtMs = nowMs;
  }, CHECK_MS).unref();

  /** Whether the event loop was blocked in this turn, or just before it. */
  get wasBlocked(): boolean {
    return Math.max(this.#lastGapMs, performance.now() - this.#checkedAtMs) > BLOCKED_MS;
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
