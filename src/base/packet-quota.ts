// A rate limiter that allows each destination a fixed number of packets per second.

export class PacketQuota {
  /** Packets sent to each destination in the current one-second window. */
  readonly #sent = new Map<string, number>();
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
  tryConsume(to: string, nowMs: number, reserved = 0): boolean {
    if (nowMs - this.#windowStartMs >= 1000) {
      this.#windowStartMs = nowMs;
      this.#sent.clear();
    }

    const count = this.#sent.get(to) ?? 0;
    if (count + reserved >= this.#packetsPerSecond) {
      this.withheldCount += 1;
      return false;
    }
    this.#sent.set(to, count + 1);
    return true;
  }
}
