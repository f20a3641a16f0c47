// Detects duplicates among one sender's packets. Packet numbers are timestamps rather than
// consecutive integers, so a sliding bitmap as in IPsec won't work. Instead we remember the 64
// highest numbers, and reject any number that is among them or below them all.
//
// Only pass in the numbers of authenticated packets. Otherwise an attacker could fill the filter
// with high numbers, and we would reject everything from the real sender.

const REMEMBERED_COUNT = 64;
/** How many microseconds a packet may lag behind its sender's newest, to allow for reordering. */
export const REORDERING_US_MAX = 10_000_000;

export class ReplayFilter {
  readonly #highestNumbers = new Float64Array(REMEMBERED_COUNT);
  /** The index of the smallest number in `#highestNumbers`, which we replace next. */
  #smallestIndex = 0;

  constructor(firstNumber: number) {
    // Earlier packets may still arrive out of order, so start well below the first number.
    this.#highestNumbers.fill(firstNumber - REORDERING_US_MAX);
  }

  /** Records a packet number and returns true, unless it is a duplicate or too old to tell. */
  accept(number: number): boolean {
    const highest = this.#highestNumbers;
    if (number <= highest[this.#smallestIndex]! || highest.includes(number)) return false;

    highest[this.#smallestIndex] = number;
    for (let i = 0; i < REMEMBERED_COUNT; i++) {
      if (highest[i]! < highest[this.#smallestIndex]!) this.#smallestIndex = i;
    }
    return true;
  }
}
