// A set of small integers that hands them out in round-robin order. It is like `Rotation`, but
// takes only four bytes per possible index.
//
// It's a circular doubly linked list in two arrays. Index i is node i + 1. Node 0 is a sentinel
// between the last node and the first, so arrays full of zeros are an empty list.

import { assert } from './assert.ts';

const SENTINEL = 0;

export class IndexRotation {
  readonly #after: Uint16Array;
  readonly #before: Uint16Array;
  #size = 0;

  constructor(indexCount: number) {
    assert(indexCount < 2 ** 16, 'a node fits in 16 bits');
    this.#after = new Uint16Array(indexCount + 1);
    this.#before = new Uint16Array(indexCount + 1);
  }

  get size(): number {
    return this.#size;
  }

  has(index: number): boolean {
    // A node is in the list if its predecessor links to it. For a node outside the list, `#before`
    // is the sentinel, and the sentinel doesn't link to that node.
    return this.#after[this.#before[index + 1]!] === index + 1;
  }

  add(index: number): void {
    if (this.has(index)) return;
    this.#link(this.#before[SENTINEL]!, index + 1);
    this.#link(index + 1, SENTINEL);
    this.#size += 1;
  }

  /** Returns whether the index was present. */
  delete(index: number): boolean {
    if (!this.has(index)) return false;
    this.#link(this.#before[index + 1]!, this.#after[index + 1]!);
    this.#before[index + 1] = SENTINEL;
    this.#size -= 1;
    return true;
  }

  /** Returns up to `count` indexes from the front, and moves them to the back. */
  next(count: number): number[] {
    const indexes: number[] = [];
    while (indexes.length < Math.min(count, this.#size)) {
      const index = this.#after[SENTINEL]! - 1;
      this.delete(index);
      this.add(index);
      indexes.push(index);
    }
    return indexes;
  }

  /** While iterating, you may delete the current index, but must change nothing else. */
  *[Symbol.iterator](): Generator<number> {
    for (let node = this.#after[SENTINEL]!; node !== SENTINEL; node = this.#after[node]!) {
      yield node - 1;
    }
  }

  #link(first: number, second: number): void {
    this.#after[first] = second;
    this.#before[second] = first;
  }
}
