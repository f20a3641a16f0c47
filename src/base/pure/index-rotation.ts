// A `Rotation` of the numbers below some bound, in four bytes for each.
//
// It's a doubly linked ring. Index i is node i + 1, and node 0 stands between the last and the
// first, so arrays full of zeros are an empty rotation.

import { assert } from './assert.ts';

const ENDS = 0;

export class IndexRotation {
  readonly #after: Uint16Array;
  readonly #before: Uint16Array;
  #size = 0;

  constructor(bound: number) {
    assert(bound < 2 ** 16, 'a node fits in 16 bits');
    this.#after = new Uint16Array(bound + 1);
    this.#before = new Uint16Array(bound + 1);
  }

  get size(): number {
    return this.#size;
  }

  has(index: number): boolean {
    // A node outside the ring links to ENDS, which doesn't link back.
    return this.#after[this.#before[index + 1]!] === index + 1;
  }

  add(index: number): void {
    if (this.has(index)) return;
    this.#link(this.#before[ENDS]!, index + 1);
    this.#link(index + 1, ENDS);
    this.#size += 1;
  }

  /** Returns whether it was there. */
  delete(index: number): boolean {
    if (!this.has(index)) return false;
    this.#link(this.#before[index + 1]!, this.#after[index + 1]!);
    this.#before[index + 1] = ENDS;
    this.#size -= 1;
    return true;
  }

  /** Returns up to `count` indexes, starting with the one that has waited longest. */
  next(count: number): number[] {
    const indexes: number[] = [];
    while (indexes.length < Math.min(count, this.#size)) {
      const index = this.#after[ENDS]! - 1;
      this.delete(index);
      this.add(index);
      indexes.push(index);
    }
    return indexes;
  }

  /** A loop may delete the index that it has come to, but must change nothing else. */
  *[Symbol.iterator](): Generator<number> {
    for (let node = this.#after[ENDS]!; node !== ENDS; node = this.#after[node]!) yield node - 1;
  }

  #link(first: number, second: number): void {
    this.#after[first] = second;
    this.#before[second] = first;
  }
}
