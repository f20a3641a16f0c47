// The exponential backoff for an alert whose command has failed.
//
// A command may send the email, and then fail to reach the chat. If we retried at a fixed rate, it
// would send thousands of emails a day. So the backoff doubles with each failure. It also doubles
// with each host ahead of us in the sending order. The hosts' rates then add up as 1 + 1/2 + 1/4
// and so on, so a whole fleet retries less than twice as often as its first host.

const PAUSE_MS = { first: 30_000, max: 15 * 60_000 };

export class Retries {
  #count = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #hurriedAtMs = Number.POSITIVE_INFINITY;

  record(hasFailed: boolean, nowMs: number): void {
    this.#count = hasFailed ? this.#count + 1 : 0;
    this.#failedAtMs = hasFailed ? nowMs : Number.NEGATIVE_INFINITY;
    this.#hurriedAtMs = Number.POSITIVE_INFINITY;
  }

  /** Makes the current backoff end within `BACKOFF_MS.first`. Later backoffs aren't affected. */
  hurry(nowMs: number): void {
    this.#hurriedAtMs = Math.min(this.#hurriedAtMs, nowMs);
  }

  isPausing(hostsAhead: number, nowMs: number): boolean {
    const pauseMs =
      Math.min(PAUSE_MS.max, PAUSE_MS.first * 2 ** (this.#count - 1)) * 2 ** hostsAhead;
    return nowMs - this.#failedAtMs < pauseMs && nowMs - this.#hurriedAtMs < PAUSE_MS.first;
  }
}
