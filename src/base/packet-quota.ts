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
   * Returns whether a packet may be sent to `to`, and counts the packet as sent or withheld. The
   * caller can pass `reservedCount` to leave that much of the quota for more important packets.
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
