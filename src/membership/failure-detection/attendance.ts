// Who is still absent from a running roll call, and whom we call in the next turn.

import type { Incarnation } from '../../base/pure/hash.ts';
import { IndexRotation } from '../../base/pure/index-rotation.ts';
import type { Random } from '../../base/pure/random.ts';
import { Rotation } from '../../base/pure/rotation.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import { LIST_LIMITS, type ShortId, shortIdOf } from '../messages.ts';
import { IdTable } from './id-table.ts';

/**
 * How many of us try each absent member. With random picks, three leave it out in one turn of
 * twenty. If we all tried, we would swamp a slow host.
 */
export const TRIES_PER_ABSENT = 3;
/** Per turn, we call at most this many absent members, and at most this many present ones. */
const CALLS_MAX = 8;
const ABSENT_CALLS = { base: 2, perMember: 1 / 75 };
/** In this many turns, we ask our peers about every absent member. */
const TURNS_PER_SWEEP = 2;
/**
 * We give up after this many turns that find nobody. A turn in which no peer shows us its roll
 * proves little, because the network may be lossy or everybody busy, so it takes more of those.
 * If all are present, we wait for slow hosts to drain their queues, or probes would swamp them.
 */
const QUIET_TURNS = { withRoll: 6, total: 17, allPresent: 3 };

export interface PlannedCall {
  readonly to: Incarnation;
  readonly wanted: readonly ShortId[];
}

export class Attendance {
  readonly #random: Random;
  /**
   * Those that had not departed when we began. Whoever joins later is left to the probes. All other
   * fields refer to a member by its index in here.
   */
  readonly #members: IdTable;
  readonly #incarnations: { readonly hi: Uint32Array; readonly lo: Uint32Array };
  /** In the order in which we found them. Only the first `#presentCount` are in use. */
  readonly #present: Uint16Array;
  readonly #absent: IndexRotation;
  // The absent again, in the order in which we call them: those that have sent us a packet, those
  // that were live when we began, and those that were already suspect.
  readonly #heard = new Rotation<number>();
  readonly #live: IndexRotation;
  readonly #suspects: IndexRotation;
  #betterInformed: Incarnation | null = null;
  #turns = 0;
  /** Since we last found somebody. */
  #quietTurns = { withRoll: 0, total: 0 };
  #lastTurnWithRoll = 0;

  constructor(list: MemberList, random: Random) {
    this.#random = random;
    const { size } = list;
    this.#members = new IdTable(size);
    this.#incarnations = { hi: new Uint32Array(size), lo: new Uint32Array(size) };
    this.#present = new Uint16Array(size);
    this.#absent = new IndexRotation(size);
    this.#live = new IndexRotation(size);
    this.#suspects = new IndexRotation(size);

    for (const position of random.wholePermutation(size)) {
      const member = list.at(position)!;
      if (member.departed !== null) continue;
      const index = this.#members.add(shortIdOf(member));
      this.#incarnations.hi[index] = member.incarnation.hi;
      this.#incarnations.lo[index] = member.incarnation.lo;
      this.#absent.add(index);
      (member.isLive ? this.#live : this.#suspects).add(index);
    }
  }

  get #presentCount(): number {
    return this.#members.size - this.#absent.size;
  }

  #incarnationAt(index: number): Incarnation {
    return { hi: this.#incarnations.hi[index]!, lo: this.#incarnations.lo[index]! };
  }

  get isComplete(): boolean {
    return this.#absent.size === 0 && this.#quietTurns.total >= QUIET_TURNS.allPresent;
  }

  get #isQuiet(): boolean {
    const { withRoll, total } = this.#quietTurns;
    return withRoll >= QUIET_TURNS.withRoll || total >= QUIET_TURNS.total;
  }

  /**
   * True once turns find nobody new, or too few of us are present to call all the absent. A tiny
   * minority would otherwise keep finding one more of its hosts, and not learn that it's cut off.
   */
  get isExhausted(): boolean {
    const callsMax = (1 + this.#presentCount) * CALLS_MAX * QUIET_TURNS.withRoll;
    return this.#isQuiet || (this.#turns >= QUIET_TURNS.total && callsMax < this.#live.size);
  }

  get absent(): Incarnation[] {
    return Array.from(this.#absent, (index) => this.#incarnationAt(index));
  }

  /** How many of the absent were live when we began, and haven't been taken yet. */
  get newlyAbsentCount(): number {
    return this.#live.size;
  }

  /** They remain in `absent`. */
  takeNewlyAbsent(count: number): Incarnation[] {
    const indexes = this.#live.next(count);
    for (const index of indexes) this.#live.delete(index);
    return indexes.map((index) => this.#incarnationAt(index));
  }

  /** Call this before marking those on the roll as present. */
  observeRoll(): void {
    if (this.#lastTurnWithRoll < this.#turns) this.#quietTurns.withRoll += 1;
    this.#lastTurnWithRoll = this.#turns;
  }

  /** Returns the member if it was absent until now. */
  markPresent(id: ShortId): Incarnation | undefined {
    const index = this.#members.indexOf(id);
    if (index === undefined || !this.#absent.has(index)) return undefined;
    this.#present[this.#presentCount] = index;
    this.#absent.delete(index);
    this.#heard.delete(index);
    this.#live.delete(index);
    this.#suspects.delete(index);
    this.#quietTurns = { withRoll: 0, total: 0 };
    return this.#incarnationAt(index);
  }

  /**
   * An absent member that sends us anything is called first. Three hosts among a thousand dead ones
   * would hardly find each other by chance.
   */
  observePacket(sender: Member): void {
    const index = this.#members.indexOf(shortIdOf(sender));
    if (index !== undefined && this.#absent.has(index)) this.#heard.add(index);
  }

  /**
   * We ask this caller next, because it may be the only host that reaches the rest of the fleet.
   */
  observeLongerRoll(caller: Member): void {
    this.#betterInformed = caller.incarnation;
  }

  nextTurn(): PlannedCall[] {
    this.#turns += 1;
    this.#quietTurns.total += 1;
    if (this.#absent.size === 0) return [];
    return [
      ...this.#nextAbsent().map((index) => ({ to: this.#incarnationAt(index), wanted: [] })),
      ...this.#nextPeers().map((to) => ({ to, wanted: this.#nextWanted() })),
    ];
  }

  #nextWanted(): ShortId[] {
    return this.#absent.next(LIST_LIMITS.shortIdsMax).map((index) => this.#members.at(index));
  }

  #nextAbsent(): number[] {
    const limit = Math.min(
      rampedCalls(this.#turns, this.#quietTurns.total),
      callsForList(this.#members.size),
      CALLS_MAX,
    );
    const indexes = new Set(this.#heard.next(limit / 2));
    for (const index of indexes) this.#heard.delete(index);
    // Once the turns are quiet, call only those that we have heard from. All others have had their
    // calls, and we are just waiting for distant hosts.
    if (this.#isQuiet) return [...indexes];
    for (const candidates of [this.#live, this.#suspects]) {
      // Those present divide the calls between them. Each rounds its share up or down at random.
      const share = (TRIES_PER_ABSENT * candidates.size) / (1 + this.#presentCount);
      const count = Math.min(Math.floor(share + this.#random.unit()), limit - indexes.size);
      for (const index of candidates.next(count)) indexes.add(index);
    }
    return [...indexes];
  }

  /** The present members whose rolls we ask for: enough to cover all the absent in one sweep. */
  #nextPeers(): Incarnation[] {
    const count = 1 + Math.floor(this.#absent.size / LIST_LIMITS.shortIdsMax / TURNS_PER_SWEEP);
    const present = this.#present.subarray(0, this.#presentCount);
    const indexes = this.#random.sample(present, Math.min(count, CALLS_MAX));
    const peers = indexes.map((index) => this.#incarnationAt(index));
    if (this.#betterInformed !== null) peers[0] = this.#betterInformed;
    this.#betterInformed = null;
    return peers;
  }
}

/**
 * We begin with two calls, and make more the longer we find nobody. At first nearly everybody is
 * absent, so a few calls are enough to get the rolls growing.
 */
function rampedCalls(turns: number, quietTurns: number): number {
  return Math.ceil(turns / 2) * quietTurns + 1;
}

/** A short list gets few calls. Otherwise late answers would make overloaded hosts call more. */
function callsForList(memberCount: number): number {
  return ABSENT_CALLS.base + Math.floor(ABSENT_CALLS.perMember * memberCount);
}
