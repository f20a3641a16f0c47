// Allows a number of packets per second for each destination.

export class Quota {
  /** In the current second. */
  readonly #sent = new Map<string, number>();
  readonly #aSecond: number;
  #since = Number.NEGATIVE_INFINITY;
  withheldCount = 0;

  constructor(aSecond: number) {
    this.#aSecond = aSecond;
  }

  allows(to: string, nowMs: number): boolean {
    if (nowMs - this.#since >= 1000) {
      this.#since = nowMs;
      this.#sent.clear();
    }
    const count = this.#sent.get(to) ?? 0;
    if (count >= this.#aSecond) {
      this.withheldCount += 1;
      return false;
    }
    this.#sent.set(to, count + 1);
    return true;
  }
}
