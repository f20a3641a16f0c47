// Who is still absent from a running roll call, and whom we call in the next turn.

import type { Incarnation } from '../base/pure/hash.ts';
import type { Random } from '../base/pure/random.ts';
import type { Member } from './member.ts';
import type { MemberList } from './member-list.ts';
import { LIST_LIMITS, type ShortId, shortIdOf } from './messages.ts';
import { Rotation } from './rotation.ts';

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
  /** Those that had not departed when we began. Whoever joins later is left to the probes. */
  readonly #members = new Map<ShortId, Incarnation>();
  readonly #present: ShortId[] = [];
  readonly #absent = new Rotation<ShortId>();
  // The absent again, in the order in which we call them: those that have sent us a packet, those
  // that were live when we began, and those that were already suspect.
  readonly #heard = new Rotation<ShortId>();
  readonly #live = new Rotation<ShortId>();
  readonly #suspects = new Rotation<ShortId>();
  #betterInformed: Incarnation | null = null;
  #turns = 0;
  /** Since we last found somebody. */
  #quietTurns = { withRoll: 0, total: 0 };
  #lastTurnWithRoll = 0;

  constructor(list: MemberList, random: Random) {
    this.#random = random;
    for (const position of random.permutation(list.size)) {
      const member = list.at(position)!;
      if (member.departed !== null) continue;
      const id = shortIdOf(member);
      this.#members.set(id, member.incarnation);
      this.#absent.add(id);
      (member.isLive ? this.#live : this.#suspects).add(id);
    }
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
    const callsMax = (1 + this.#present.length) * CALLS_MAX * QUIET_TURNS.withRoll;
    return this.#isQuiet || (this.#turns >= QUIET_TURNS.total && callsMax < this.#live.size);
  }

  get absent(): Incarnation[] {
    return [...this.#absent].map((id) => this.#members.get(id)!);
  }

  /** Call this before marking those on the roll as present. */
  observeRoll(): void {
    if (this.#lastTurnWithRoll < this.#turns) this.#quietTurns.withRoll += 1;
    this.#lastTurnWithRoll = this.#turns;
  }

  /** Returns the member if it was absent until now. */
  markPresent(id: ShortId): Incarnation | undefined {
    if (!this.#absent.delete(id)) return undefined;
    for (const ids of [this.#heard, this.#live, this.#suspects]) ids.delete(id);
    this.#present.push(id);
    this.#quietTurns = { withRoll: 0, total: 0 };
    return this.#members.get(id);
  }

  /**
   * An absent member that sends us anything is called first. Three hosts among a thousand dead ones
   * would hardly find each other by chance.
   */
  observePacket(sender: Member): void {
    const id = shortIdOf(sender);
    if (this.#absent.has(id)) this.#heard.add(id);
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
    const { shortIdsMax } = LIST_LIMITS;
    return [
      ...this.#nextAbsent().map((id) => ({ to: this.#members.get(id)!, wanted: [] })),
      ...this.#nextPeers().map((to) => ({ to, wanted: this.#absent.next(shortIdsMax) })),
    ];
  }

  #nextAbsent(): ShortId[] {
    const limit = Math.min(
      rampedCalls(this.#turns, this.#quietTurns.total),
      callsForList(this.#members.size),
      CALLS_MAX,
    );
    const ids = new Set(this.#heard.next(limit / 2));
    for (const id of ids) this.#heard.delete(id);
    // Once the turns are quiet, call only those that we have heard from. All others have had their
    // calls, and we are just waiting for distant hosts.
    if (this.#isQuiet) return [...ids];
    for (const candidates of [this.#live, this.#suspects]) {
      // Those present divide the calls between them. Each rounds its share up or down at random.
      const share = (TRIES_PER_ABSENT * candidates.size) / (1 + this.#present.length);
      const count = Math.min(Math.floor(share + this.#random.unit()), limit - ids.size);
      for (const id of candidates.next(count)) ids.add(id);
    }
    return [...ids];
  }

  /** The present members whose rolls we ask for: enough to cover all the absent in one sweep. */
  #nextPeers(): Incarnation[] {
    const count = 1 + Math.floor(this.#absent.size / LIST_LIMITS.shortIdsMax / TURNS_PER_SWEEP);
    const ids = this.#random.sample(this.#present, Math.min(count, CALLS_MAX));
    const peers = ids.map((id) => this.#members.get(id)!);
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
