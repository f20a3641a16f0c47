// A compact hash set of short ids, the 31-bit numbers that stand for members in a roll call.
//
// Each id gets an *index*: 0 for the first one added, 1 for the second, and so on. Callers use it
// to keep their data about a member in typed arrays. With 10,000 members, the `Set`s and `Map`s for
// a roll call would take megabytes.

import { assert } from '../../base/pure/assert.ts';
import { mix32 } from '../../base/pure/hash.ts';
import type { ShortId } from '../messages.ts';

const EMPTY = 0;
/** The maximum number of ids, since an index has to fit in a 16-bit slot. */
const SIZE_MAX = 2 ** 16 - 1;
/** We keep at least a third of the slots empty, so that a lookup soon reaches an empty one. */
const SLOTS_PER_ID = 1.5;

export class IdTable {
  #size = 0;
  /** The ids, each at its index. */
  #ids: Uint32Array;
  /** A hash table with linear probing. A slot holds an id's index plus one, since 0 is EMPTY. */
  #slots: Uint16Array;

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
    const slotValue = this.#slots[this.#slotOf(id)]!;
    return slotValue === EMPTY ? undefined : slotValue - 1;
  }

  at(index: number): ShortId {
    return this.#ids[index]!;
  }

  /** Adds the id if it is new, and returns its index. */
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

  /** Returns the slot that refers to this id, or else the empty slot where it belongs. */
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
