// What all compact lists share: a number for each process, and whatever is the same in every list.

import { assert } from '../../../src/base/pure/assert.ts';
import { shortKeyOf } from '../../../src/base/pure/hash.ts';
import type { Address } from '../../../src/base/pure/ids.ts';
import type { Member, Values } from '../../../src/membership/index.ts';
import { bucketOf } from '../../../src/membership/list/checksums.ts';

type Identity = Pick<Member, 'id' | 'incarnation' | 'info' | 'clusterHash'>;

interface Process extends Identity {
  /** Each version that some list has had. */
  readonly history: Values[];
}

const SLOTS = 2 ** 16;

export class Roster {
  /** How many processes a run may have in all. */
  readonly capacity: number;
  /** The first processes, as of a heartbeat at time 0. */
  readonly initial: readonly Member[];
  readonly processes: Process[] = [];
  readonly byName = new Map<string, number[]>();
  readonly byAddress = new Map<Address, number[]>();
  readonly byBucket = new Map<number, number[]>();
  /** By number, the objects that one list has handed out. The lists take turns to use this. */
  readonly lent: (Member | undefined)[];
  lender: { putBack(): void } | null = null;
  // A hash table from keys to numbers plus one. A `Map` is slow with keys that exceed 32 bits.
  readonly #slots = new Uint16Array(SLOTS);
  readonly #keys: Float64Array;

  constructor(initial: readonly Member[], laterCount: number) {
    this.capacity = initial.length + laterCount;
    this.initial = initial;
    this.#keys = new Float64Array(this.capacity);
    this.lent = Array.from({ length: this.capacity });
    for (const member of initial) this.editionOf(this.numberOf(member), member.values);
  }

  numberByKey(key: number): number | undefined {
    const entry = this.#slots[this.#slotOf(key)]!;
    return entry === 0 ? undefined : entry - 1;
  }

  #slotOf(key: number): number {
    let slot = key & (SLOTS - 1);
    while (this.#slots[slot] !== 0 && this.#keys[this.#slots[slot]! - 1] !== key) {
      slot = (slot + 1) % SLOTS;
    }
    return slot;
  }

  /** A process gets its number when the first list adds it. */
  numberOf(process: Identity): number {
    return this.numberByKey(shortKeyOf(process.incarnation)) ?? this.#add(process);
  }

  /** Where this version is in the history of a process. */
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
