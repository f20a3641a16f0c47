// The storage of a compact member list (compact-list.ts). Each member is a *row* of seven integers,
// indexed by its number in the roster (roster.ts).
//
// When the protocol asks for a member, we unpack its row into a real `Member` and *lend* that
// object out. `pack` writes it back after the current *step*, such as one packet or timer tick.
//
// Some states don't fit into a row, for example that of a member being probed. Such a member is
// *kept* as an object instead (see KEEP_AS_OBJECT_MS).
//
// A compact list differs from a real one in three ways:
//
// - Times are whole milliseconds.
// - Code that holds on to a `Member` beyond a step sees a stale copy, unless the member is kept.
//   This affects queued announcements, probe-timeouts.ts and self-check.ts.
// - We lose `Member.directSince` and most of the evidence for a suspicion. Only users and the
//   quorum layer read those.

import { assert } from '../../../src/base/pure/assert.ts';
import { asMonotonic, COUNTER_TICK_MS, LONG_AGO } from '../../../src/base/pure/monotonic.ts';
import { Member } from '../../../src/membership/index.ts';
import { checksumOf } from '../../../src/membership/list/checksums.ts';
import { NOT_PROBED, type ProbeRecord } from '../../../src/membership/list/probe-record.ts';
import type { Roster } from './roster.ts';

// The columns of a row.
const [FLAGS, COUNTER, SENT_AT, BEGAN_AT, CALIBRATED_AT, DIRECT_AT, SUSPECT_SINCE] = [
  0, 1, 2, 3, 4, 5, 6,
] as const;
const ROW_LENGTH = 7;

// The layout of the FLAGS column. Bits 0 to 8 are the flags below, and bits 9 to 15 count missed
// probes. The rest hold the *edition* of the member's values, such as tags: an index into the
// versions that the roster stores.
const IS_LISTED = 1;
const IS_DIRECT = 2;
const HAS_ROUND_TRIPS = 4;
const ANSWERS_DIRECTLY = 8;
const NO_DIRECT_ANSWER = 16;
const IS_SUSPECT = 32;
const MISSED_ROLL_CALL = 64;
/** The member is kept as an object in `#kept`, and the rest of its row is out of date. */
const IS_KEPT = 128;
const IS_QUEUED = 256;
const MISSES_SHIFT = 9;
const MISSES_MAX = 127;
const EDITION_SHIFT = 16;

/**
 * How long we still keep a member as an object once it would fit into a row again. Unpacking a row
 * creates a new object, but the failure detector (vouches.ts) compares members by reference. So the
 * old object must outlive the detector's records of it. This is long enough for the timing profile
 * `lan`.
 */
const KEEP_AS_OBJECT_MS = 5000;
const NO_DOUBTERS: readonly string[] = [];

export class PackedMembers {
  readonly roster: Roster;
  readonly #rows: Int32Array;
  /** The members' round-trip samples, which have no column in a row. */
  readonly #roundTrips = new Map<number, Member['roundTrips']>();
  /** The members that are kept as objects, and the earliest time at which we may pack each. */
  readonly #kept = new Map<number, { readonly member: Member; untilMs: number }>();
  /**
   * Removed members, to which a `MemberSet` may still refer. `pack` forgets them unless they are
   * queued for a probe.
   */
  readonly #removed = new Map<number, Member>();
  #lentNumbers: number[] = [];
  #nowMs = 0;
  #sweepAtMs = 0;

  constructor(roster: Roster) {
    this.roster = roster;
    this.#rows = new Int32Array(ROW_LENGTH * roster.capacity);
  }

  /** Lends out the member with this number, or returns undefined if it isn't in this list. */
  get(number: number): Member | undefined {
    this.#becomeLender();
    const lent = this.roster.lent[number];
    if (lent !== undefined) return lent;
    const flags = this.#rows[ROW_LENGTH * number + FLAGS]!;
    if (flags === 0) return undefined;
    return this.#lend(
      number,
      flags & IS_KEPT ? this.#kept.get(number)!.member : this.#readRow(number),
    );
  }

  /** Whether the member is suspect. This is quicker than `get`, which unpacks the row. */
  isSuspect(number: number): boolean {
    const flags = this.#rows[ROW_LENGTH * number + FLAGS]!;
    if (flags & IS_KEPT || this.roster.lent[number] !== undefined) {
      return (this.get(number)?.suspectSince ?? null) !== null;
    }
    return (flags & IS_SUSPECT) !== 0;
  }

  getEvenIfRemoved(number: number): Member {
    return this.get(number) ?? this.#removed.get(number)!;
  }

  add(member: Member): void {
    this.#becomeLender();
    const number = this.roster.numberOf(member);
    assert(this.#removed.get(number)?.probe.state !== 'queued', 'a process has one probe record');
    this.#lend(number, member);
  }

  delete(number: number): void {
    this.#removed.set(number, this.get(number)!);
    this.roster.lent[number] = undefined;
    this.#rows[ROW_LENGTH * number + FLAGS] = 0;
    this.#kept.delete(number);
    this.#roundTrips.delete(number);
  }

  /**
   * Ends a step by taking back the members that we have lent out. Once a second, it also forgets
   * the removed members that aren't queued for a probe, and packs the kept members whose time is
   * up.
   */
  pack(nowMs: number): void {
    this.#nowMs = nowMs;
    this.putBack();
    if (nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = nowMs + KEEP_AS_OBJECT_MS / 5;
    for (const [number, { probe }] of this.#removed) {
      if (probe.state !== 'queued') this.#removed.delete(number);
    }
    for (const [number, kept] of this.#kept) {
      if (!fitsInRow(kept.member)) kept.untilMs = nowMs + KEEP_AS_OBJECT_MS;
      if (nowMs < kept.untilMs) continue;
      this.#kept.delete(number);
      this.#writeRow(number, kept.member);
    }
  }

  /** Takes back every lent member, and either writes it into its row or keeps it as an object. */
  putBack(): void {
    const { lent } = this.roster;
    for (const number of this.#lentNumbers) {
      const member = lent[number];
      if (member === undefined) continue;
      lent[number] = undefined;
      if (!fitsInRow(member)) {
        this.#kept.set(number, { member, untilMs: this.#nowMs + KEEP_AS_OBJECT_MS });
        this.#rows[ROW_LENGTH * number + FLAGS] = IS_LISTED | IS_KEPT;
      } else if (!(this.#rows[ROW_LENGTH * number + FLAGS]! & IS_KEPT)) {
        this.#writeRow(number, member);
      }
    }
    this.#lentNumbers = [];
  }

  /** Writes the row of a member of `roster.initial`, with a last heartbeat sent at `sentAtMs`. */
  writeInitial(number: number, sentAtMs: number): void {
    const rows = this.#rows;
    const row = ROW_LENGTH * number;
    const counter = this.roster.initial[number]!.counter + Math.floor(sentAtMs / COUNTER_TICK_MS);
    rows[row + FLAGS] = IS_LISTED;
    rows[row + COUNTER] = counter;
    rows[row + SENT_AT] = sentAtMs;
    rows[row + BEGAN_AT] = sentAtMs - COUNTER_TICK_MS * counter;
    rows[row + CALIBRATED_AT] = sentAtMs;
  }

  #writeRow(number: number, member: Member): void {
    const rows = this.#rows;
    const row = ROW_LENGTH * number;
    const { state, answersDirectly, suspicion } = member.probe;
    let flags = IS_LISTED | (this.roster.editionOf(number, member.values) << EDITION_SHIFT);
    if (answersDirectly !== null) flags |= answersDirectly ? ANSWERS_DIRECTLY : NO_DIRECT_ANSWER;
    if (member.source !== null) {
      flags |= IS_DIRECT;
      rows[row + DIRECT_AT] = member.directAt;
    }
    if (member.roundTrips.length > 0) {
      flags |= HAS_ROUND_TRIPS;
      this.#roundTrips.set(number, member.roundTrips);
    }
    if (suspicion !== null) {
      const { cause, missedProbes } = suspicion.evidence;
      flags |= IS_SUSPECT | (Math.min(missedProbes, MISSES_MAX) << MISSES_SHIFT);
      if (state === 'queued') flags |= IS_QUEUED;
      if (cause === 'roll-call') flags |= MISSED_ROLL_CALL;
      rows[row + SUSPECT_SINCE] = suspicion.since;
    }
    rows[row + FLAGS] = flags;
    rows[row + COUNTER] = member.counter;
    rows[row + SENT_AT] = member.sentAtByAge;
    rows[row + BEGAN_AT] = Math.round(member.beganAt);
    rows[row + CALIBRATED_AT] = member.calibratedAt;
  }

  #readRow(number: number): Member {
    const rows = this.#rows;
    const row = ROW_LENGTH * number;
    const flags = rows[row + FLAGS]!;
    const { id, incarnation, info, clusterHash, history } = this.roster.processes[number]!;
    const member = new Member(
      id,
      incarnation,
      info,
      clusterHash,
      asMonotonic(rows[row + SENT_AT]!),
      {
        counter: rows[row + COUNTER]!,
        beganAt: asMonotonic(rows[row + BEGAN_AT]!),
        calibratedAt: asMonotonic(rows[row + CALIBRATED_AT]!),
        directAt: flags & IS_DIRECT ? asMonotonic(rows[row + DIRECT_AT]!) : LONG_AGO,
      },
    );
    member.values = history[flags >>> EDITION_SHIFT]!;
    if (flags & IS_DIRECT) member.source = info.address;
    if (flags & HAS_ROUND_TRIPS) member.roundTrips = this.#roundTrips.get(number)!;
    if (flags & (ANSWERS_DIRECTLY | NO_DIRECT_ANSWER | IS_SUSPECT)) {
      member.probe = unpackProbeRecord(flags, rows[row + SUSPECT_SINCE]!);
    }
    if (member.isLive) member.checksum = checksumOf(incarnation, member.values.version);
    return member;
  }

  /**
   * Takes over the array `roster.lent`, which all lists share. We first make the list that used it
   * last take back its lent members.
   */
  #becomeLender(): void {
    if (this.roster.lender === this) return;
    this.roster.lender?.putBack();
    this.roster.lender = this;
  }

  #lend(number: number, member: Member): Member {
    this.roster.lent[number] = member;
    this.#lentNumbers.push(number);
    return member;
  }
}

/** Whether a row can represent this member's state. */
function fitsInRow({ probe, isReplaced, counter, load }: Member): boolean {
  const isQueuedSuspect = probe.state === 'queued' && probe.suspicion !== null;
  const isPlain = (probe.state === 'idle' || isQueuedSuspect) && !probe.seemsRestarted;
  return isPlain && !isReplaced && counter > 0 && load === 0;
}

/** Rebuilds a member's probe record from its row. */
function unpackProbeRecord(flags: number, suspectSince: number): ProbeRecord {
  const answersDirectly =
    flags & (ANSWERS_DIRECTLY | NO_DIRECT_ANSWER) ? (flags & ANSWERS_DIRECTLY) !== 0 : null;
  if (!(flags & IS_SUSPECT)) return { ...NOT_PROBED, answersDirectly };
  const cause = flags & MISSED_ROLL_CALL ? 'roll-call' : 'missed-probes';
  const missedProbes = (flags >>> MISSES_SHIFT) & MISSES_MAX;
  const evidence = { cause, missedProbes, phi: 0, silentMs: 0, doubtedBy: NO_DOUBTERS } as const;
  const state = flags & IS_QUEUED ? 'queued' : 'idle';
  return {
    ...NOT_PROBED,
    state,
    answersDirectly,
    suspicion: { since: asMonotonic(suspectSince), evidence },
  };
}
