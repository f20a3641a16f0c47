// Detects duplicates among one sender's packets. Packet numbers are timestamps rather than
// consecutive integers, so the sliding bitmap of IPsec won't work. Instead we remember the 64
// highest numbers, and reject any number that is among them or below them all.
//
// Only pass in authenticated packets. One forged high number after another would lock out the real
// sender.

const REMEMBERED_COUNT = 64;
/** Allows for reordering. A packet further than this behind its sender's newest is rejected. */
export const OVERTAKEN_US = 10_000_000;

export class ReplayFilter {
  readonly #newest = new Float64Array(REMEMBERED_COUNT);
  #smallestAt = 0;

  constructor(first: number) {
    this.#newest.fill(first - OVERTAKEN_US);
  }

  /** Records a number. Returns false if we have seen it before, or it's too old to tell. */
  accept(number: number): boolean {
    const newest = this.#newest;
    if (number <= newest[this.#smallestAt]! || newest.includes(number)) return false;

    newest[this.#smallestAt] = number;
    for (let i = 0; i < REMEMBERED_COUNT; i++) {
      if (newest[i]! < newest[this.#smallestAt]!) this.#smallestAt = i;
    }
    return true;
  }
}
