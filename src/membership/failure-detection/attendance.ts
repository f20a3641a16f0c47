// Tracks who is still absent from one *roll call*, in which the agents jointly find out who is
// alive. This file picks the members to call in each *wave* (one probe timeout), and roll-call.ts
// sends the calls. Read that file first.
//
// A member is *absent* until we learn that it has answered us or another agent, and *present* from
// then on. In each wave we call a few absent members to see whether they answer. We also ask a few
// present members for their *roll*, the list of those that they know to be present. A wave is
// *quiet* if no absent member turns up in it.

import type { Incarnation } from '../../base/pure/hash.ts';
import { IndexRotation } from '../../base/pure/index-rotation.ts';
import type { Random } from '../../base/pure/random.ts';
import { Rotation } from '../../base/pure/rotation.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import { LIST_LIMITS, type ShortId, shortIdOf } from '../messages.ts';
import { IdTable } from './id-table.ts';

/**
 * How many calls an absent member should get per wave, from all agents together. If every agent
 * called it, a slow host would be swamped. Agents pick at random, so a member is still skipped in
 * one wave out of twenty.
 */
export const TRIES_PER_ABSENT = 3;
/** Per wave, we call at most this many absent members, and at most this many present ones. */
const CALLS_MAX = 8;
const CALL_LIMIT_BY_SIZE = { base: 2, perMember: 1 / 75 };
/** We try to ask our peers about every absent member within this many waves. */
const WAVES_PER_SWEEP = 2;
/**
 * How many quiet waves in a row end the roll call:
 * - `withRoll` counts only the waves in which a peer sent us its roll.
 * - `total` counts every wave. It's higher, since waves without a roll may just mean packet loss.
 * - `allPresent` applies if nobody is absent. It gives slower hosts time to finish the roll call
 *   before we resume ordinary probes.
 */
const QUIET_WAVES = { withRoll: 6, total: 17, allPresent: 3 };

export interface PlannedCall {
  readonly to: Incarnation;
  /** The absent members that the receiver should look for on its roll. */
  readonly wanted: readonly ShortId[];
}

export class Attendance {
  readonly #random: Random;
  /**
   * The members at the start of the roll call, except those that had stopped or left. Ordinary
   * probes cover any that join later. The fields below refer to a member by its index in this
   * table.
   */
  readonly #members: IdTable;
  readonly #incarnations: { readonly hi: Uint32Array; readonly lo: Uint32Array };
  /** The members that we have found. Only the first `#presentCount` elements are in use. */
  readonly #present: Uint16Array;
  readonly #absent: IndexRotation;
  // Three subsets of `#absent`, in the order in which we call them: those that have sent us a
  // packet, those that were live at the start, and those that were already suspect.
  readonly #absentHeardFrom = new Rotation<number>();
  readonly #absentLive: IndexRotation;
  readonly #absentSuspects: IndexRotation;
  #peerWithLongerRoll: Incarnation | null = null;
  #waveCount = 0;
  /** The quiet waves since we last found an absent member (see `QUIET_WAVES`). */
  #quietWaves = { withRoll: 0, total: 0 };
  #lastWaveWithRoll = 0;

  constructor(list: MemberList, random: Random) {
    this.#random = random;
    const { size } = list;
    this.#members = new IdTable(size);
    this.#incarnations = { hi: new Uint32Array(size), lo: new Uint32Array(size) };
    this.#present = new Uint16Array(size);
    this.#absent = new IndexRotation(size);
    this.#absentLive = new IndexRotation(size);
    this.#absentSuspects = new IndexRotation(size);

    for (const position of random.fullPermutation(size)) {
      const member = list.at(position)!;
      if (member.departed !== null) continue;
      const index = this.#members.add(shortIdOf(member));
      this.#incarnations.hi[index] = member.incarnation.hi;
      this.#incarnations.lo[index] = member.incarnation.lo;
      this.#absent.add(index);
      (member.isLive ? this.#absentLive : this.#absentSuspects).add(index);
    }
  }

  get #presentCount(): number {
    return this.#members.size - this.#absent.size;
  }

  #incarnationAt(index: number): Incarnation {
    return { hi: this.#incarnations.hi[index]!, lo: this.#incarnations.lo[index]! };
  }

  /** Whether every member is present, and slower hosts have had time to finish too. */
  get isComplete(): boolean {
    return this.#absent.size === 0 && this.#quietWaves.total >= QUIET_WAVES.allPresent;
  }

  get #hasEnoughQuietWaves(): boolean {
    const { withRoll, total } = this.#quietWaves;
    return withRoll >= QUIET_WAVES.withRoll || total >= QUIET_WAVES.total;
  }

  /**
   * Whether to give up on the absent members. We give up after enough quiet waves, or after a long
   * search if the present members are too few to call all the absent ones. In a tiny minority,
   * random calls keep turning up one more of its hosts, and each find resets the quiet waves.
   * Without the second rule, that minority would be slow to learn that it is cut off.
   */
  get isExhausted(): boolean {
    const possibleCalls = (1 + this.#presentCount) * CALLS_MAX * QUIET_WAVES.withRoll;
    return (
      this.#hasEnoughQuietWaves ||
      (this.#waveCount >= QUIET_WAVES.total && possibleCalls < this.#absentLive.size)
    );
  }

  get absent(): Incarnation[] {
    return Array.from(this.#absent, (index) => this.#incarnationAt(index));
  }

  /** How many members `takeNewlyAbsent` has left to return. */
  get newlyAbsentCount(): number {
    return this.#absentLive.size;
  }

  /**
   * Returns up to `count` absent members that were live at the start, so that they can be suspected
   * in batches. Each is returned only once, but stays in `absent`.
   */
  takeNewlyAbsent(count: number): Incarnation[] {
    const indexes = this.#absentLive.next(count);
    for (const index of indexes) this.#absentLive.delete(index);
    return indexes.map((index) => this.#incarnationAt(index));
  }

  /**
   * Notes that a peer has sent us its roll, and counts this wave as quiet for now. Call this before
   * `markPresent`, which resets the count if the roll has somebody new.
   */
  observeRoll(): void {
    if (this.#lastWaveWithRoll < this.#waveCount) this.#quietWaves.withRoll += 1;
    this.#lastWaveWithRoll = this.#waveCount;
  }

  /** Marks a member as present. Returns its incarnation if it was absent until now. */
  markPresent(id: ShortId): Incarnation | undefined {
    const index = this.#members.indexOf(id);
    if (index === undefined || !this.#absent.has(index)) return undefined;
    this.#present[this.#presentCount] = index;
    this.#absent.delete(index);
    this.#absentHeardFrom.delete(index);
    this.#absentLive.delete(index);
    this.#absentSuspects.delete(index);
    this.#quietWaves = { withRoll: 0, total: 0 };
    return this.#incarnationAt(index);
  }

  /**
   * Gives an absent `sender` priority in our calls. With random calls alone, three live hosts among
   * a thousand dead ones would hardly find each other.
   */
  observePacket(sender: Member): void {
    const index = this.#members.indexOf(shortIdOf(sender));
    if (index !== undefined && this.#absent.has(index)) this.#absentHeardFrom.add(index);
  }

  /**
   * Notes that the caller's roll is longer than ours, so that we ask for it in the next wave. The
   * caller may be the only host that reaches the rest of the fleet.
   */
  observeLongerRoll(caller: Member): void {
    this.#peerWithLongerRoll = caller.incarnation;
  }

  /** Begins a new wave, and returns the calls to make in it. */
  nextWave(): PlannedCall[] {
    this.#waveCount += 1;
    this.#quietWaves.total += 1;
    if (this.#absent.size === 0) return [];
    return [
      ...this.#pickAbsent().map((index) => ({ to: this.#incarnationAt(index), wanted: [] })),
      ...this.#pickPresent().map((to) => ({ to, wanted: this.#nextWanted() })),
    ];
  }

  #nextWanted(): ShortId[] {
    return this.#absent.next(LIST_LIMITS.shortIdsMax).map((index) => this.#members.at(index));
  }

  #pickAbsent(): number[] {
    const limit = Math.min(
      callLimitByWave(this.#waveCount, this.#quietWaves.total),
      callLimitBySize(this.#members.size),
      CALLS_MAX,
    );
    const indexes = new Set(this.#absentHeardFrom.next(limit / 2));
    for (const index of indexes) this.#absentHeardFrom.delete(index);
    // After enough quiet waves, we are only waiting for late answers from distant hosts. So we call
    // only the absent members that have sent us a packet.
    if (this.#hasEnoughQuietWaves) return [...indexes];
    for (const candidates of [this.#absentLive, this.#absentSuspects]) {
      // We and the present members each make an equal share of the calls, rounded at random.
      const share = (TRIES_PER_ABSENT * candidates.size) / (1 + this.#presentCount);
      const count = Math.min(Math.floor(share + this.#random.unit()), limit - indexes.size);
      for (const index of candidates.next(count)) indexes.add(index);
    }
    return [...indexes];
  }

  /** Picks the present members whose rolls we ask for. We pick more if many are absent. */
  #pickPresent(): Incarnation[] {
    const count = 1 + Math.floor(this.#absent.size / LIST_LIMITS.shortIdsMax / WAVES_PER_SWEEP);
    const present = this.#present.subarray(0, this.#presentCount);
    const indexes = this.#random.sample(present, Math.min(count, CALLS_MAX));
    const peers = indexes.map((index) => this.#incarnationAt(index));
    if (this.#peerWithLongerRoll !== null) peers[0] = this.#peerWithLongerRoll;
    this.#peerWithLongerRoll = null;
    return peers;
  }
}

/**
 * Returns a limit on our calls to absent members, which starts at two and grows with each quiet
 * wave. Few calls suffice at first: nearly everybody is absent, so almost any call finds somebody.
 */
function callLimitByWave(waveCount: number, quietWaves: number): number {
  return Math.ceil(waveCount / 2) * quietWaves + 1;
}

/**
 * Returns a limit that keeps our calls few in a small cluster. Under overload, late answers make
 * waves look quiet. `callLimitByWave` alone would then allow more calls, and add to the load.
 */
function callLimitBySize(memberCount: number): number {
  return CALL_LIMIT_BY_SIZE.base + Math.floor(CALL_LIMIT_BY_SIZE.perMember * memberCount);
}
