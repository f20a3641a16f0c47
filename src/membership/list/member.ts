// Another process, as this agent knows it. It's always one of these:
//
// - **live:** we take it to be running. Users see `alive`.
// - **suspect:** it has missed too many probes, or a roll call (failure-detector.ts).
// - **departed:** it has said goodbye, or an operator has done so for it.
//
// **Doubted** is what we tell our peers about a member that we can't vouch for. It isn't live, or
// it has missed two probes in a row, or a peer doubts it and we have no recent word of it
// ourselves. A doubt only asks the peers to probe it too.
//
// These are our opinions. Comments say that a host is alive or dead when they mean the truth.
//
// Neither doubt nor suspicion makes a host **overdue** or **failed**. Those belong to the quorum
// layer, and rest on fixed timeouts (quorum/RULES.md).
//
// A member is identified by its **incarnation**, which stands for one run of an agent. Unlike
// SWIM's, it's never incremented: a restarted agent is a new member with the same name.
//
// We keep two estimates of when it last sent a heartbeat, because they fail in different ways:
//
// - `sentAtByAge` believes the age that comes with a counter. It's accurate, and drives the failure
//   detector, but it's fooled by a packet that sat in a queue for a minute.
// - `sentAtByCounter` reads the counter as the member's clock, calibrated by the fastest packet so
//   far. A delayed counter is already old when it arrives, whatever its sender claims.

import type { Incarnation } from '../../base/pure/hash.ts';
import type { Address, NodeId } from '../../base/pure/ids.ts';
import {
  asMonotonic,
  COUNTER_TICK_MS,
  LONG_AGO,
  type MonotonicMs,
  NEVER,
} from '../../base/pure/monotonic.ts';
import { CLOCK_RATE_ERROR } from '../../base/pure/timings.ts';
import type { MemberInfo } from '../messages.ts';
import { Values } from '../values/values.ts';
import { NOT_PROBED } from './probe-record.ts';

/** The key of the value that a process sets just before it exits. */
export const DEPARTED = 'departed';
export type Departed = 'stopped' | 'left';
/** An operator sets `DEPARTED` to this to have a suspect forgotten. It doesn't count as a goodbye. */
export const REMOVED = 'removed';

/** After this many unanswered probes, we ask others to try. */
export const MISSES_BEFORE_DOUBT = 2;

/** How fast two clocks can drift apart. An old calibration loses its weight at this rate. */
const DRIFT = 2 * CLOCK_RATE_ERROR;
/** The weight of a new measurement, as in TCP's round-trip estimate. */
const GAIN = 1 / 8;
const NO_ROUND_TRIPS: readonly RoundTrip[] = [];

export interface RoundTrip {
  readonly ms: number;
  /** How long even the quickest of the other members took at that time. */
  readonly sharedMs: number;
}

/** How a member's counter maps to our own clock, and when the member last told us itself. */
interface Calibration {
  readonly counter: number;
  readonly beganAt: MonotonicMs;
  readonly calibratedAt: MonotonicMs;
  readonly directAt: MonotonicMs;
}

const UNCALIBRATED: Calibration = {
  counter: 0,
  beganAt: LONG_AGO,
  calibratedAt: LONG_AGO,
  directAt: LONG_AGO,
};

export class Member {
  readonly id: NodeId;
  readonly incarnation: Incarnation;
  info: MemberInfo;
  clusterHash: number;
  values = Values.NONE;
  load = 0;

  // Only a heartbeat changes these, through the two `merge` methods below. The invariants:
  //
  // - `counter` never decreases, except that the first direct packet overrules all hearsay.
  // - `sentAtByAge` never decreases.
  // - `sentAtByCounter <= calibratedAt`: a heartbeat was sent before we learned of it.
  // - `directSince <= directAt`, from the first direct packet on.
  #counter: number;
  #sentAtByAge: MonotonicMs;
  #beganAt: MonotonicMs;
  #calibratedAt: MonotonicMs;
  #directAt: MonotonicMs;
  #directSince: MonotonicMs = NEVER;

  // The failure detector owns these.

  probe = NOT_PROBED;
  /** The round trips of its latest answers, newest first. */
  roundTrips: readonly RoundTrip[] = NO_ROUND_TRIPS;

  // `MemberList` owns these, because they depend on who else uses the address.

  /** The source address of its packets. Null if we only know it through others. */
  source: Address | null = null;
  /** When another process began to send from the same address. NEVER if none has. */
  replacedAt: MonotonicMs = NEVER;

  /** What it adds to the list's checksums. `Checksums` owns this. */
  checksum = 0;

  constructor(
    id: NodeId,
    incarnation: Incarnation,
    info: MemberInfo,
    clusterHash: number,
    sentAtByAge: MonotonicMs,
    { counter, beganAt, calibratedAt, directAt }: Calibration = UNCALIBRATED,
  ) {
    this.id = id;
    this.incarnation = incarnation;
    this.info = info;
    this.clusterHash = clusterHash;
    this.#sentAtByAge = sentAtByAge;
    this.#counter = counter;
    this.#beganAt = beganAt;
    this.#calibratedAt = calibratedAt;
    this.#directAt = directAt;
  }

  /** The highest heartbeat counter so far. 0 if we have only been told that this member exists. */
  get counter(): number {
    return this.#counter;
  }

  /** When it last sent a heartbeat, going by the reported age. */
  get sentAtByAge(): MonotonicMs {
    return this.#sentAtByAge;
  }

  /** When it last sent a heartbeat, going by its counter. */
  get sentAtByCounter(): MonotonicMs {
    return asMonotonic(this.#beganAt + COUNTER_TICK_MS * this.#counter);
  }

  /** When its counter was 0, by our clock. */
  get beganAt(): MonotonicMs {
    return this.#beganAt;
  }

  /** When we last updated `beganAt`. Both are LONG_AGO until the first heartbeat. */
  get calibratedAt(): MonotonicMs {
    return this.#calibratedAt;
  }

  /** When its last packet arrived. LONG_AGO if we only know it through others. */
  get directAt(): MonotonicMs {
    return this.#directAt;
  }

  /** Since when its packets have arrived without a long gap. NEVER until the first one. */
  get directSince(): MonotonicMs {
    return this.#directSince;
  }

  /** Another process has its address, so this one seems to have exited. */
  get isReplaced(): boolean {
    return this.replacedAt !== NEVER;
  }

  get departed(): Departed | null {
    const value = this.values.get(DEPARTED);
    return value === 'stopped' || value === 'left' ? value : null;
  }

  /** Null unless we suspect it. */
  get suspectSince(): MonotonicMs | null {
    return this.probe.suspicion?.since ?? null;
  }

  /** It's neither suspect nor departed. */
  get isLive(): boolean {
    return this.suspectSince === null && this.departed === null;
  }

  get isDoubted(): boolean {
    const { sharesPeerDoubt, misses } = this.probe;
    return !this.isLive || sharesPeerDoubt || misses >= MISSES_BEFORE_DOUBT;
  }

  /**
   * The merge rule: the highest counter wins. The two times only date that heartbeat, one for each
   * of the estimates at the top of this file.
   */
  mergeCounter(counter: number, sentNoLaterThan: MonotonicMs, sentAtByAge = sentNoLaterThan): void {
    if (this.#isCalibrated && counter <= this.#counter) return;
    this.#counter = counter;
    this.#sentAtByAge = asMonotonic(Math.max(this.#sentAtByAge, sentAtByAge));
    this.#calibrate(sentNoLaterThan);
  }

  get #isCalibrated(): boolean {
    return this.#calibratedAt !== LONG_AGO;
  }

  /**
   * Keeps the earliest estimate of when its counter began, since delay only ever makes that look
   * later. The old estimate slips as fast as two clocks can drift apart.
   */
  #calibrate(sentAt: MonotonicMs): void {
    const old = this.#isCalibrated ? this.#beganAt + DRIFT * (sentAt - this.#calibratedAt) : NEVER;
    this.#beganAt = asMonotonic(Math.min(old, sentAt - COUNTER_TICK_MS * this.#counter));
    this.#calibratedAt = sentAt;
  }

  /** A counter in a packet from the member itself. */
  mergeDirectCounter(counter: number, now: MonotonicMs, isAfterGap: boolean): void {
    // Discard the calibration at the first direct packet. It came from others, and may be wrong.
    if (this.#directAt === LONG_AGO) this.#calibratedAt = LONG_AGO;
    const isNewer = counter > this.#counter;
    this.mergeCounter(counter, now);
    this.#directAt = now;
    if (isAfterGap) this.#directSince = now;
    // Direct packets are rarely late, so we also follow them when they look late. Otherwise a
    // virtual machine that was paused together with its clock would look old for minutes.
    if (isNewer) this.#beganAt = asMonotonic(this.#beganAt + GAIN * (now - this.sentAtByCounter));
  }
}
