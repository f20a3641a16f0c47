// The containers in which a `MemberList` keeps its members and indexes. They are behind an
// interface so that the simulator can supply more compact ones: it has to hold 10,000 lists of
// 10,000 members each.

import type { Address } from '../../base/pure/ids.ts';
import { MultiMap } from '../../base/pure/multi-map.ts';
import { Rotation } from '../../base/pure/rotation.ts';
import type { Member } from './member.ts';

export interface MemberTables {
  readonly all: Pick<Sequence, keyof Sequence>;
  readonly byIncarnation: Table<number>;
  readonly byName: Index<string>;
  /** Members by the address that their packets come from. */
  readonly bySource: Index<Address, ReadonlySet<Member>>;
  readonly byCluster: Index<number>;
  /** Members by their checksum bucket (checksums.ts). */
  readonly byBucket: Index<number>;
  readonly notLive: MemberSet & Pick<Rotation<Member>, 'next'>;
  /** The suspects that still count toward the size of the fleet, keyed by name. */
  readonly countedSuspects: Table<string> & {
    readonly size: number;
    has(name: string): boolean;
    entries(): Iterator<[string, Member], undefined>;
  };
  /** Creates a set that may have to hold most of the list. */
  newSet(): MemberSet;
}

export interface MemberSet extends Iterable<Member> {
  readonly size: number;
  has(member: Member): boolean;
  add(member: Member): void;
  delete(member: Member): void;
}

/** Maps each key to one member. */
interface Table<Key> {
  get(key: Key): Member | undefined;
  set(key: Key, member: Member): void;
  delete(key: Key): void;
}

/** Maps each key to any number of members. */
interface Index<Key, Found = Iterable<Member>> {
  keys(): Iterable<Key>;
  get(key: Key): Found;
  add(key: Key, member: Member): void;
  delete(key: Key, member: Member): void;
}

export function newMemberTables(): MemberTables {
  return {
    all: new Sequence(),
    byIncarnation: new Map(),
    byName: new MultiMap(),
    bySource: new MultiMap(),
    byCluster: new MultiMap(),
    byBucket: new MultiMap(),
    notLive: new Rotation(),
    countedSuspects: new Map(),
    newSet: () => new Set(),
  };
}

/** The members in the order in which they were added. */
class Sequence {
  readonly #members: Member[] = [];

  get members(): readonly Member[] {
    return this.#members;
  }

  get length(): number {
    return this.#members.length;
  }

  at(position: number): Member | undefined {
    return this.#members[position];
  }

  push(member: Member): void {
    this.#members.push(member);
  }

  delete(member: Member): void {
    this.#members.splice(this.#members.indexOf(member), 1);
  }
}
