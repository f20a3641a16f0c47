// The exponential backoff for an alert whose command has failed.
//
// A failing command may still deliver something, such as the email but not the chat message.
// Retries at a fixed rate would then send thousands of emails a day. So the backoff doubles with
// each failure, up to a limit.
//
// Every host with the hook retries, which would multiply those emails. So the backoff also doubles
// for each host ahead of us in the sending order (receipts.ts). The hosts' retry rates are then 1,
// 1/2, 1/4 and so on, and their sum is less than twice the first host's rate.

const BACKOFF_MS = { first: 30_000, max: 15 * 60_000 };

export class Retries {
  #failureCount = 0;
  #failedAtMs = Number.NEGATIVE_INFINITY;
  #shortenedAtMs = Number.POSITIVE_INFINITY;

  record(hasFailed: boolean, nowMs: number): void {
    this.#failureCount = hasFailed ? this.#failureCount + 1 : 0;
    this.#failedAtMs = hasFailed ? nowMs : Number.NEGATIVE_INFINITY;
    this.#shortenedAtMs = Number.POSITIVE_INFINITY;
  }

  /** Makes the current backoff end within `BACKOFF_MS.first`. Later backoffs aren't affected. */
  shortenBackoff(nowMs: number): void {
    this.#shortenedAtMs = Math.min(this.#shortenedAtMs, nowMs);
  }

  isBackingOff(hostsAhead: number, nowMs: number): boolean {
    const backoffMs =
      Math.min(BACKOFF_MS.max, BACKOFF_MS.first * 2 ** (this.#failureCount - 1)) * 2 ** hostsAhead;
    return nowMs - this.#failedAtMs < backoffMs && nowMs - this.#shortenedAtMs < BACKOFF_MS.first;
  }
}
