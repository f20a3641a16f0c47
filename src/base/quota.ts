// Rate limits packets per destination, so that a malicious member cannot make this agent flood another host.

/** Above real needs: at most 15 are sent without locks, and four for each change of locks. */
export const DATAGRAMS_A_SECOND = 1000;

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
