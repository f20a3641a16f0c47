// Replay protection for the packets of one replay window of one sender. Packet numbers only grow, so a number that was seen before, or is older
// than the remembered ones, is rejected. Note only authenticated packets: otherwise a forged packet could block the real sender.

const REMEMBERED = 64;
/** Packets may overtake each other on the way. One that is older than the newest packet of its sender by more than this is rejected. */
export const OVERTAKEN_US = 10_000_000;

export class SeenNumbers {
  readonly #newest = new Float64Array(REMEMBERED);
  #smallestAt = 0;

  constructor(first: number) {
    this.#newest.fill(first - OVERTAKEN_US);
  }

  /** Returns false if the packet was seen before, or is too old to know. */
  accept(number: number): boolean {
    const newest = this.#newest;
    if (number <= newest[this.#smallestAt]! || newest.includes(number)) return false;
    newest[this.#smallestAt] = number;
    for (let i = 0; i < REMEMBERED; i++)
      if (newest[i]! < newest[this.#smallestAt]!) this.#smallestAt = i;
    return true;
  }
}
