// A rate limiter that allows each destination a fixed number of packets per second.

export class PacketQuota {
  /** Packets sent to each destination in the current one-second window. */
  readonly #sentCounts = new Map<string, number>();
  readonly #packetsPerSecond: number;
  #windowStartMs = Number.NEGATIVE_INFINITY;
  withheldCount = 0;

  constructor(packetsPerSecond: number) {
    this.#packetsPerSecond = packetsPerSecond;
  }

  /**
   * Returns whether a packet may be sent, and counts it as sent or withheld. It may not use the
   * last `reservedCount` packets of the quota, which are kept for more important traffic.
   */
  tryConsume(to: string, nowMs: number, reservedCount = 0): boolean {
    if (nowMs - this.#windowStartMs >= 1000) {
      this.#windowStartMs = nowMs;
      this.#sentCounts.clear();
    }

    const count = this.#sentCounts.get(to) ?? 0;
    if (count + reservedCount >= this.#packetsPerSecond) {
      this.withheldCount += 1;
      return false;
    }
    this.#sentCounts.set(to, count + 1);
    return true;
  }
}
