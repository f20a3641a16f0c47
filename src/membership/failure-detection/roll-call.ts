// The *roll call* finds out who is alive when too many members are in question to probe them one by
// one. This file exchanges its messages, and attendance.ts picks whom to call.
//
// Suppose 200 of 1,000 hosts die. If each survivor probed each of them, that would take half a
// minute, and so much CPU that healthy hosts would miss probes too. So the survivors pool what they
// learn. They don't share who seems dead, because that depends on who is asking. Each shares its
// *roll*, the members that have answered somebody. That stays true however the network is split.
//
// 1. An agent whose probes back up starts with an empty roll. So does everybody that it calls.
// 2. In each *wave*, which lasts one probe timeout, we call a few members. Each answers with ids
//    from its roll. We add those and the member itself to our roll, so rolls grow exponentially. A
//    host that can't both receive and send never answers, so it gets on nobody's roll.
// 3. Some calls go to members that are *absent*, or not yet on our roll. Each of them gets about
//    three calls per wave from all agents together. So a wave in which no absent member answers is
//    like a missed probe for each of them.
//
// Nobody coordinates this. Many agents start at about the same time, and their rolls merge.

import type { Incarnation } from '../../base/pure/hash.ts';
import { asMonotonic, LONG_AGO, type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import {
  type Call,
  type GossipStep,
  LIST_LIMITS,
  type Roll,
  type ShortId,
  shortIdOf,
} from '../messages.ts';
import { timeoutScaleOf } from '../timeout-scale.ts';
import { Attendance } from './attendance.ts';
import { IdTable } from './id-table.ts';

const { shortIdsMax, membersMax } = LIST_LIMITS;
/** Rolls that began within this time of each other belong to the same roll call. */
const SKEW_MS = 2000;
/**
 * The shortest time that we wait for absent members, so that a distant host's answer can spread. We
 * count from the start of the oldest merged roll, so that all agents finish together.
 */
const SEARCH_MS_MIN = 3000;
/**
 * A peer *keeps up* if its roll is at least this fraction as long as ours. Only such rolls are
 * evidence that the absent members are dead. Even a finished roll may lack a few distant hosts,
 * whose own rolls are then longer. With a fraction of 1, those hosts would wait in vain for a peer
 * that keeps up.
 */
const KEEPS_UP_SHARE = 0.9;
const REMEMBERED_ROLL_CALLS_MAX = 16;
/**
 * We report absent members in batches, since suspecting 5,000 at once stalls a voter for 200 ms.
 */
const ABSENT_BATCH_SIZE = 512;

/** The failure detector's callbacks. */
interface RollCallListener {
  /** How long to wait for answers. */
  waveMs(): number;
  /** Reports that the member answered somebody at `since` or later. */
  onPresent(member: Member, since: number, now: MonotonicMs): void;
  /** Reports some absent members ahead of `onEnd`, if there are too many for one step. */
  onAbsentBatch(absent: readonly Member[], now: MonotonicMs): void;
  onEnd(absent: readonly Member[], now: MonotonicMs): void;
}

interface RunningRollCall {
  /**
   * Our heartbeat counter when we began. An answer echoes the counter of its call, so a lower echo
   * means that the call predates this roll call.
   */
  readonly firstCounter: number;
  readonly attendance: Attendance;
  nextWaveAt: MonotonicMs;
  /** Whether we have stopped calling, and are reporting the absent members. */
  isEnding: boolean;
  /**
   * A newer roll call to join after ours. If we switched at once, one faulty host that kept
   * starting roll calls would prevent everybody from finishing.
   */
  next?: { readonly id: number; readonly since: number };
}

export class RollCall {
  /** When our last roll call ended. */
  endedAt = LONG_AGO;
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #listener: RollCallListener;
  readonly #random: Random;
  /** We keep the roll after the end, for peers that are slower than we are. */
  #roll = new IdTable();
  /** The latest additions to the roll, which our peers are the least likely to have. */
  #latestAdditions: ShortId[] = [];
  /** When the roll began. Everybody on it has answered somebody since then. */
  #rollBeganAt: number = LONG_AGO;
  #running: RunningRollCall | null = null;
  /** The ids of the last roll calls that we have joined, newest first. */
  #joinedRollCallIds: readonly number[] = [];

  constructor(self: LocalMember, list: MemberList, random: Random, listener: RollCallListener) {
    this.#self = self;
    this.#list = list;
    this.#listener = listener;
    this.#random = random;
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  get nextAt(): MonotonicMs {
    return this.#running?.nextWaveAt ?? NEVER;
  }

  /** `SKEW_MS`, scaled to the timing profile. */
  get skewMs(): number {
    return timeoutScaleOf(this.#list.timings) * SKEW_MS;
  }

  get #searchMsMin(): number {
    return timeoutScaleOf(this.#list.timings) * SEARCH_MS_MIN;
  }

  start(now: MonotonicMs): void {
    if (!this.isRunning) this.#join(this.#random.uint32(), now, now);
  }

  /** Sends the next wave if it is due, or ends the roll call. */
  tick(step: GossipStep): void {
    const running = this.#running;
    if (running === null || step.now < running.nextWaveAt) return;
    const { attendance, next } = running;
    const shouldGiveUp =
      attendance.isExhausted && step.now - this.#rollBeganAt >= this.#searchMsMin;
    // We end early if all are present. A host with a loose cable starts a roll call each time that
    // it reconnects, so that case must be cheap.
    running.isEnding ||= shouldGiveUp || attendance.isComplete;
    if (!running.isEnding) return this.#sendWave(running, step);
    if (attendance.newlyAbsentCount > ABSENT_BATCH_SIZE) return;

    this.#running = null;
    this.endedAt = step.now;
    this.#listener.onEnd(this.#stillListed(attendance.absent), step.now);
    // Join the newer roll call only if it may still be running. A distant host finishes long after
    // the others, and must not draw them into a roll call that is over.
    if (next && step.now - next.since < this.#searchMsMin + this.skewMs) {
      this.#join(next.id, next.since, step.now);
    }
  }

  /**
   * Reports one batch of absent members, if there are too many to report at once. Call this only
   * from the timer. If each packet triggered a batch, dozens could run in one pass of the event
   * loop, and stall us after all.
   */
  reportAbsentBatch(now: MonotonicMs): void {
    const running = this.#running;
    if (!running?.isEnding || running.attendance.newlyAbsentCount <= ABSENT_BATCH_SIZE) return;
    const batch = running.attendance.takeNewlyAbsent(ABSENT_BATCH_SIZE);
    this.#listener.onAbsentBatch(this.#stillListed(batch), now);
  }

  #stillListed(incarnations: readonly Incarnation[]): Member[] {
    return incarnations
      .map((incarnation) => this.#list.get(incarnation))
      .filter((member) => member !== undefined);
  }

  /** Returns our answer to a call, after trying to join the caller's roll call if it is newer. */
  answer(caller: Member, call: Call, echo: number, now: MonotonicMs): Roll {
    const callerRollBeganAt = now - call.ageMs;
    if (this.#isOutdatedBy(callerRollBeganAt)) this.#join(call.id, callerRollBeganAt, now);
    if (call.rollSize > this.#roll.size) this.#running?.attendance.observeLongerRoll(caller);
    // If our roll is still outdated, `#join` has declined: we have either joined that roll call
    // before, or are busy with an earlier one. In the second case, we tell the caller that we
    // aren't taking part.
    if (this.#isOutdatedBy(callerRollBeganAt) && !this.#joinedRollCallIds.includes(call.id)) {
      return { kind: 'roll', isTakingPart: false, ageMs: 0, present: [], echo };
    }

    const wantedOnOurRoll = new Set(call.wanted.filter((id) => this.#roll.has(id)));
    const others = this.#latestAdditions.filter((id) => !wantedOnOurRoll.has(id));
    const present = [...wantedOnOurRoll, ...others].slice(0, shortIdsMax);
    return { kind: 'roll', isTakingPart: true, ageMs: now - this.#rollBeganAt, present, echo };
  }

  /** Adds the sender and its roll to our roll, and reports the members that have turned up. */
  merge(sender: Member, roll: Roll, now: MonotonicMs): void {
    const running = this.#running;
    // An answer that was held up in the network says nothing about who is alive now.
    if (running === null || roll.echo < running.firstCounter) return;
    // A peer whose roll is much shorter than ours is behind, and hasn't made its share of calls. So
    // its roll is no evidence that the absent members are dead.
    const keepsUp =
      roll.present.length >= KEEPS_UP_SHARE * Math.min(this.#roll.size - 1, shortIdsMax);
    if (roll.isTakingPart && keepsUp) running.attendance.observeRoll();
    this.#rollBeganAt = Math.min(this.#rollBeganAt, now - roll.ageMs);

    // We also pass on ids that we don't know, because a new host isn't in every list yet.
    const newIds = new Set(
      [shortIdOf(sender), ...roll.present].filter((id) => !this.#roll.has(id)),
    );
    const added = [...newIds].slice(0, membersMax - this.#roll.size);
    for (const id of added) this.#roll.add(id);
    this.#latestAdditions = [...added, ...this.#latestAdditions].slice(0, shortIdsMax);

    for (const id of newIds) {
      const incarnation = running.attendance.markPresent(id);
      const member = incarnation && this.#list.get(incarnation);
      if (member !== undefined) this.#listener.onPresent(member, this.#rollBeganAt, now);
    }
  }

  /** Notes that the sender is worth a call. Only an answer puts it on the roll. */
  observePacket(sender: Member): void {
    this.#running?.attendance.observePacket(sender);
  }

  /** Whether a roll that began at `since` belongs to a later roll call than ours. */
  #isOutdatedBy(since: number): boolean {
    return this.#rollBeganAt < since - this.skewMs;
  }

  /** Joins a roll call with an empty roll, or queues it if ours is still running. */
  #join(id: number, since: number, now: MonotonicMs): void {
    // We never join the same roll call twice. A call carries the age of its roll, so one that has
    // waited in a slow host's socket seems to belong to a newer roll call. That host would start
    // over, and its calls would make its peers start over too.
    if (this.#joinedRollCallIds.includes(id)) return;
    if (this.#running !== null) {
      this.#running.next = { id, since };
      return;
    }
    this.#self.stats.count('roll_calls');
    this.#joinedRollCallIds = [id, ...this.#joinedRollCallIds].slice(0, REMEMBERED_ROLL_CALLS_MAX);
    this.#roll = new IdTable(this.#list.size);
    this.#latestAdditions = [];
    this.#rollBeganAt = since;
    const attendance = new Attendance(this.#list, this.#random);
    this.#running = {
      firstCounter: this.#self.counterAt(now),
      attendance,
      nextWaveAt: now,
      isEnding: false,
    };
  }

  #sendWave(running: RunningRollCall, step: GossipStep): void {
    const call = {
      id: this.#joinedRollCallIds[0]!,
      ageMs: step.now - this.#rollBeganAt,
      rollSize: this.#roll.size,
    };
    for (const { to, wanted } of running.attendance.nextWave()) {
      const address = this.#list.get(to)?.info.address;
      if (address !== undefined) step.send([address], { kind: 'call', ...call, wanted });
    }
    running.nextWaveAt = asMonotonic(step.now + this.#listener.waveMs());
  }
}
