// The data that all compact lists of one cluster share (compact-list.ts). The roster gives each
// process a *number*, and stores what is the same in every list, such as its name and address.
//
// Lists may have different versions of a process's values, such as tags. The roster stores each
// version once, in the process's `history`. An *edition* is an index into that array.

import { assert } from '../../../src/base/pure/assert.ts';
import { shortKeyOf } from '../../../src/base/pure/hash.ts';
import type { Address } from '../../../src/base/pure/ids.ts';
import type { Member, Values } from '../../../src/membership/index.ts';
import { bucketOf } from '../../../src/membership/list/checksums.ts';

type Identity = Pick<Member, 'id' | 'incarnation' | 'info' | 'clusterHash'>;

interface Process extends Identity {
  /** Every version of the process's values that some list has had. */
  readonly history: Values[];
}

/** The size of the hash table. It must be a power of two, and larger than the capacity. */
const SLOT_COUNT = 2 ** 16;

export class Roster {
  /** The maximum number of processes in a run, including the initial ones. */
  readonly capacity: number;
  /** The processes that exist from the start, each with its heartbeat counter as of time 0. */
  readonly initial: readonly Member[];
  readonly processes: Process[] = [];
  readonly byName = new Map<string, number[]>();
  readonly byAddress = new Map<Address, number[]>();
  readonly byBucket = new Map<number, number[]>();
  /**
   * The unpacked `Member` objects of the list `lender`, by number (packed-members.ts). All lists
   * share this array to save memory.
   */
  readonly lent: (Member | undefined)[];
  /** The list that is using `lent`, or null if none has yet. */
  lender: { putBack(): void } | null = null;
  // A hash table with linear probing, from `shortKeyOf(incarnation)` to the process's number plus
  // one. Zero marks an empty slot. A `Map` would be slow, because the keys exceed 32 bits.
  readonly #slots = new Uint16Array(SLOT_COUNT);
  /** The `shortKeyOf` of each process's incarnation (the hash that identifies it), by number. */
  readonly #keys: Float64Array;

  constructor(initial: readonly Member[], laterProcessCount: number) {
    this.capacity = initial.length + laterProcessCount;
    this.initial = initial;
    this.#keys = new Float64Array(this.capacity);
    this.lent = Array.from({ length: this.capacity });
    for (const member of initial) this.editionOf(this.numberOf(member), member.values);
  }

  numberByKey(key: number): number | undefined {
    const numberPlusOne = this.#slots[this.#slotOf(key)]!;
    return numberPlusOne === 0 ? undefined : numberPlusOne - 1;
  }

  /** Returns the slot that holds this key, or else the empty slot where it belongs. */
  #slotOf(key: number): number {
    let slot = key & (SLOT_COUNT - 1);
    while (this.#slots[slot] !== 0 && this.#keys[this.#slots[slot]! - 1] !== key) {
      slot = (slot + 1) % SLOT_COUNT;
    }
    return slot;
  }

  /** Returns the number of a process, and assigns one if the process is new. */
  numberOf(process: Identity): number {
    return this.numberByKey(shortKeyOf(process.incarnation)) ?? this.#add(process);
  }

  /** Returns the edition of these values, adding them to the process's history if they are new. */
  editionOf(number: number, values: Values): number {
    const { history } = this.processes[number]!;
    for (let i = history.length - 1; i >= 0; i--) {
      if (history[i]!.version === values.version) return i;
    }
    return history.push(values) - 1;
  }

  #add({ id, incarnation, info, clusterHash }: Identity): number {
    const number = this.processes.length;
    assert(number < this.capacity, 'the compact lists have room for another process');
    assert(clusterHash === 0, 'the members of a compact list have joined no cluster');
    this.processes.push({ id, incarnation, info, clusterHash, history: [] });
    this.#keys[number] = shortKeyOf(incarnation);
    this.#slots[this.#slotOf(shortKeyOf(incarnation))] = number + 1;
    append(this.byName, info.name, number);
    append(this.byAddress, info.address, number);
    append(this.byBucket, bucketOf(incarnation), number);
    return number;
  }
}

function append<Key>(index: Map<Key, number[]>, key: Key, number: number): void {
  index.set(key, [...(index.get(key) ?? []), number]);
}
