// Another agent process, as we know it. SWIM, the best-known membership protocol, uses some of the
// terms below differently. A member can be:
//
// - *live:* we believe that it is running. Users see `alive`.
// - *suspect:* it has missed too many probes, or was absent from a *roll call*, a check of all
//   members at once (roll-call.ts). Unlike in SWIM, each agent decides this for itself, and there
//   is no later state `dead`.
// - *departed:* it has said goodbye, or an operator has done so for it.
//
// A *doubt* is a flag in our gossip that means "I can't confirm that this member is running, so
// please probe it too". It does the job of SWIM's ping-req. The member doesn't have to refute it.
// `isDoubted` says whom we doubt, and vouches.ts explains how a doubt ends.
//
// These states are only our opinions. When a comment means a host's real state, it says "alive" or
// "dead". Only the quorum layer declares a host *failed*, and it uses fixed timeouts
// (quorum/RULES.md).
//
// A member is identified by its *incarnation*, which stands for one run of an agent. Unlike SWIM's,
// it's never incremented: a restarted agent is a new member with the same name.
//
// We keep two estimates of when a member last sent a heartbeat:
//
// - `sentAtByAge` trusts the age that is reported with a heartbeat counter. It's accurate, and the
//   failure detector uses it. But if a packet sat in a queue for a minute, the age omits that
//   minute.
// - `sentAtByCounter` reads the counter, which rises every 10 ms, as the member's clock. So a
//   delayed counter looks as old as it is. We *calibrate* that clock against ours, using the
//   fastest packet so far.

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

/** The key under which a member's goodbye is gossiped among its values. */
export const DEPARTED = 'departed';
/** How a process has departed: its agent has `stopped`, or its host has `left` the cluster. */
export type Departed = 'stopped' | 'left';
/** The value of `DEPARTED` that asks everyone to forget a suspect. It doesn't count as departed. */
export const REMOVED = 'removed';

/** After this many unanswered probes in a row, we doubt a member. */
export const MISSES_BEFORE_DOUBT = 2;

/** How fast two clocks can drift apart, in milliseconds per millisecond. */
const DRIFT_RATE_MAX = 2 * CLOCK_RATE_ERROR;
/**
 * If a packet straight from the member looks delayed, we move `beganAt` later by this fraction of
 * the delay. TCP smooths its RTT estimate the same way.
 */
const CALIBRATION_GAIN = 1 / 8;
const NO_ROUND_TRIPS: readonly RoundTrip[] = [];

export interface RoundTrip {
  readonly ms: number;
  /** The quickest recent round trip to any other member. It estimates the network-wide delay. */
  readonly sharedMs: number;
}

/** How a member's counter maps to our own clock, and when its last direct packet arrived. */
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

  // Only a heartbeat changes these, through the two `merge` methods below. A *direct* packet is one
  // that came straight from the member. The invariants:
  //
  // - `counter` never decreases, except that the first direct packet overrules what peers reported.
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
  /** The round trips of the member's latest answers, newest first. */
  roundTrips: readonly RoundTrip[] = NO_ROUND_TRIPS;

  // `MemberList` owns these, because they depend on who else uses the address.

  /**
   * The address that the member's packets come from. Null if we only know the member through
   * others.
   */
  source: Address | null = null;
  /** When another process began to send from the same address. NEVER if none has. */
  replacedAt: MonotonicMs = NEVER;

  /** This member's current share of its bucket's checksum. `Checksums` owns this. */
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

  /** When the member last sent a heartbeat, going by the reported age. */
  get sentAtByAge(): MonotonicMs {
    return this.#sentAtByAge;
  }

  /** When the member last sent a heartbeat, going by its counter. */
  get sentAtByCounter(): MonotonicMs {
    return asMonotonic(this.#beganAt + COUNTER_TICK_MS * this.#counter);
  }

  /** When the member's counter was 0, by our clock. */
  get beganAt(): MonotonicMs {
    return this.#beganAt;
  }

  /** When we last updated `beganAt`. Both are LONG_AGO until the first heartbeat. */
  get calibratedAt(): MonotonicMs {
    return this.#calibratedAt;
  }

  /** When its last direct packet arrived, or LONG_AGO if none has. */
  get directAt(): MonotonicMs {
    return this.#directAt;
  }

  /**
   * Since when direct packets have arrived without a gap of `Timings.failMs` (4.5 s by default).
   * NEVER before the first packet.
   */
  get directSince(): MonotonicMs {
    return this.#directSince;
  }

  /** Whether another process has taken over its address, which suggests that it has exited. */
  get isReplaced(): boolean {
    return this.replacedAt !== NEVER;
  }

  get departed(): Departed | null {
    const value = this.values.get(DEPARTED);
    return value === 'stopped' || value === 'left' ? value : null;
  }

  /** When we began to suspect the member, or null if we don't. */
  get suspectSince(): MonotonicMs | null {
    return this.probe.suspicion?.since ?? null;
  }

  get isLive(): boolean {
    return this.suspectSince === null && this.departed === null;
  }

  /**
   * Whether we doubt this member: it isn't live, it has missed two probes in a row, or we have
   * adopted a peer's doubt (`ProbeRecord.sharesPeerDoubt`).
   */
  get isDoubted(): boolean {
    const { sharesPeerDoubt, misses } = this.probe;
    return !this.isLive || sharesPeerDoubt || misses >= MISSES_BEFORE_DOUBT;
  }

  /**
   * Records a heartbeat if its counter is higher than the one we have, or if the member's clock
   * isn't calibrated yet. `sentNoLaterThan` is the send time to use for the calibration.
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
   * Updates `beganAt`. Each heartbeat gives a new estimate, which network delay can only make too
   * late. So we keep the earlier of the old and the new estimate. The clocks may have drifted since
   * the old estimate, so we first add the largest possible drift to it.
   */
  #calibrate(sentAt: MonotonicMs): void {
    const driftedBeganAt = this.#isCalibrated
      ? this.#beganAt + DRIFT_RATE_MAX * (sentAt - this.#calibratedAt)
      : NEVER;
    this.#beganAt = asMonotonic(Math.min(driftedBeganAt, sentAt - COUNTER_TICK_MS * this.#counter));
    this.#calibratedAt = sentAt;
  }

  /** Records the counter of a packet that came straight from the member. */
  mergeDirectCounter(counter: number, now: MonotonicMs, isAfterGap: boolean): void {
    // Until the first direct packet, the calibration came from others and may be wrong. Discard it.
    if (this.#directAt === LONG_AGO) this.#calibratedAt = LONG_AGO;
    const isNewer = counter > this.#counter;
    this.mergeCounter(counter, now);
    this.#directAt = now;
    if (isAfterGap) this.#directSince = now;
    // If a virtual machine's clock was paused, all its later counters look delayed, and it would
    // seem silent for minutes. Direct packets are rarely delayed, so if one looks late, we assume
    // that our calibration is off, and partly correct it.
    if (isNewer) {
      this.#beganAt = asMonotonic(this.#beganAt + CALIBRATION_GAIN * (now - this.sentAtByCounter));
    }
  }
}
