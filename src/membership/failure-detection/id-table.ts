// A set of short ids that numbers them 0, 1, 2 and so on, in the order in which they were added.
//
// A roll call needs a few facts about every member. Kept in a `Set` or `Map` each, those would take
// megabytes among 10,000 members. With a number for each id, they fit in typed arrays.

import { assert } from '../../base/pure/assert.ts';
import { mix32 } from '../../base/pure/hash.ts';
import type { ShortId } from '../messages.ts';

const EMPTY = 0;
const SIZE_MAX = 2 ** 16 - 1;
/** Keeps a third of the slots empty, so that a search soon comes to one. */
const SLOTS_PER_ID = 1.5;

export class IdTable {
  #size = 0;
  /** By index. */
  #ids: Uint32Array;
  /** A hash table with linear probing. Each slot is EMPTY, or holds an index plus one. */
  #slots: Uint16Array;

  /** The table grows as needed. */
  constructor(expectedSize = 0) {
    const slotCount = 2 ** Math.ceil(Math.log2(SLOTS_PER_ID * (expectedSize + 1)));
    this.#slots = new Uint16Array(slotCount);
    this.#ids = new Uint32Array(Math.floor(slotCount / SLOTS_PER_ID));
  }

  get size(): number {
    return this.#size;
  }

  has(id: ShortId): boolean {
    return this.#slots[this.#slotOf(id)] !== EMPTY;
  }

  indexOf(id: ShortId): number | undefined {
    const entry = this.#slots[this.#slotOf(id)]!;
    return entry === EMPTY ? undefined : entry - 1;
  }

  at(index: number): ShortId {
    return this.#ids[index]!;
  }

  /** Returns the id's index, whether or not it's new. */
  add(id: ShortId): number {
    if (this.#size === this.#ids.length) this.#grow();
    const slot = this.#slotOf(id);
    if (this.#slots[slot] === EMPTY) {
      assert(this.#size < SIZE_MAX, 'an index fits in a slot');
      this.#ids[this.#size] = id;
      this.#size += 1;
      this.#slots[slot] = this.#size;
    }
    return this.#slots[slot]! - 1;
  }

  /** The slot that has this id, or else the empty one where it belongs. */
  #slotOf(id: ShortId): number {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = mix32(id) & mask;
    while (slots[slot] !== EMPTY && this.#ids[slots[slot]! - 1] !== id) slot = (slot + 1) & mask;
    return slot;
  }

  #grow(): void {
    const larger = new IdTable(this.#size + 1);
    for (const id of this.#ids) larger.add(id);
    this.#ids = larger.#ids;
    this.#slots = larger.#slots;
  }
}
