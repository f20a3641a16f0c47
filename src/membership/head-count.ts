// The quorum check of a host without a lease: do we reach more than half of the fleet?
//
// Suppose a balancer is cut off from a thousand hosts. It would suspect them one by one, drop
// healthy servers for a minute, and never conclude that the fault is its own. So every suspicion
// raises that question, and a random sample answers it (probe-sample.ts).
//
// The fleet is every host in our list, except those that said goodbye, and those that we have
// suspected for a minute while we were in the majority. So a fleet can shrink, but a minority can't
// shrink it until it is a majority. A new host takes the place of a missing one, or a rollout would
// look like a partition. Lists differ, so the result is an opinion. Nothing exclusive may rely on
// it.

import { LONG_AGO, type MonotonicMs } from '../base/pure/monotonic.ts';
import type { Random } from '../base/pure/random.ts';
import type { CatchUp } from './catch-up.ts';
import { type FailureDetector, FOLLOW_UPS } from './failure-detector.ts';
import type { LocalMember } from './local-member.ts';
import type { Member } from './member.ts';
import type { MemberList } from './member-list.ts';
import type { Answer, GossipStep } from './messages.ts';
import { ProbeSample } from './probe-sample.ts';

/** `unknown`: our list is still settling, so the hosts that it lacks or suspects may be fine. */
export type Side = 'majority' | 'minority' | 'unknown';

const WRITE_OFF_MS = 60_000;
/** Amid a mass failure, samples would use up the probes that we need for finding the dead. */
const REST_MS_PER_DRAW = 250;

export class HeadCount {
  /** Set by the layer above. A lease proves that we reach a majority of the voters. */
  hasLease = false;
  /** We were told to join somebody, so an empty list doesn't make us a fleet of one. */
  expectsPeers = false;
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #detector: FailureDetector;
  readonly #catchUp: CatchUp;
  readonly #random: Random;
  readonly #startedAt: MonotonicMs;
  #side: Side = 'unknown';
  /** Including this host. */
  #fleetSize = 1;
  #sample: ProbeSample | null = null;
  /** A sample only explains the suspicions that came before it. These came later. */
  #unexplainedCount = 0;
  #restUntil: number = LONG_AGO;
  /** Who says that we reach too few hosts. A sample knows long before the list does. */
  #outnumberedBy: 'list' | 'sample' | null = null;
  /** After a partition, hosts come back one by one. We wait until that has stopped. */
  #settledAt: number = LONG_AGO;
  /** A new agent never learns of suspects, so it takes the fleet's size from cut-off peers. */
  #inherited: { readonly size: number; readonly until: number } | null = null;

  constructor(
    self: LocalMember,
    list: MemberList,
    detector: FailureDetector,
    catchUp: CatchUp,
    random: Random,
    now: MonotonicMs,
  ) {
    this.#self = self;
    this.#list = list;
    this.#detector = detector;
    this.#catchUp = catchUp;
    this.#random = random;
    this.#startedAt = now;
  }

  /** As of the last `update`. */
  get side(): Side {
    return this.#side;
  }

  get isSampling(): boolean {
    return this.#sample !== null;
  }

  /** Whether we are cut off matters more than who else is silent, so other probes have to wait. */
  get isUrgent(): boolean {
    return this.#outnumberedBy === null && this.#sample?.isUrgent === true;
  }

  get canStartProbe(): boolean {
    return this.#sample?.isReadyToDraw === true && this.#detector.hasRoom;
  }

  /**
   * The size that our peers may go by, or 0. A new agent may never have seen the whole fleet, and
   * one with a lease writes hosts off even on the smaller side.
   */
  vouchedSize(now: MonotonicMs): number {
    if (isOutnumbered(this.#list.aliveCount, this.#fleetSize)) return this.#fleetSize;
    const isSure = this.#side === 'majority' && !this.hasLease && !this.#isNew(now);
    return isSure ? this.#fleetSize : 0;
  }

  observeAnswer({ aliveCount, fleetSize }: Answer, now: MonotonicMs): void {
    if (fleetSize === 0) return;
    if (isOutnumbered(aliveCount, fleetSize)) {
      if (this.#isNew(now) && fleetSize > this.#fleetSize)
        this.#inherited = { size: fleetSize, until: now + WRITE_OFF_MS };
    } else if (this.#outnumberedBy === 'list' && !isOutnumbered(this.#list.aliveCount, fleetSize)) {
      // The fleet has shrunk while we were away.
      this.#fleetSize = fleetSize;
      this.#inherited = null;
    }
  }

  /** The failure detector has begun or ceased to suspect this member. */
  observeSuspicionChange(member: Member, now: MonotonicMs): void {
    if (member.suspectSince === null) {
      this.#sample?.observeReturn();
      if (this.#outnumberedBy === null && now >= this.#settledAt) return;
      this.#unsettle(now);
      this.#probeMissing(FOLLOW_UPS);
      return;
    }
    this.#unexplainedCount += 1;
    this.#sample?.grow(FOLLOW_UPS);
  }

  /** Once per round. */
  review(now: MonotonicMs): void {
    if (this.#inherited !== null && now > this.#inherited.until) this.#inherited = null;
    if (this.#side === 'minority') this.#probeMissing(1);
    if (this.#side === 'majority') this.#list.writeOff(now - WRITE_OFF_MS);
  }

  /** Call this before the detector starts any other probes. */
  startProbes(step: GossipStep): void {
    while (this.canStartProbe) {
      const member = this.#sample!.draw();
      if (member !== undefined) this.#detector.startProbe(member, step);
    }
  }

  /** Call this at the end of each step. */
  update(now: MonotonicMs): void {
    this.#resizeFleet();
    const wasOutnumbered = this.#outnumberedBy !== null;
    if (this.#isOutnumberedInList(now)) {
      // That settles it, but most of those that we still list as alive may be out of reach too.
      if (this.#outnumberedBy !== 'list')
        for (const member of this.#list.all) if (member.isLive) this.#detector.queueProbe(member);
      this.#outnumberedBy = 'list';
      this.#sample = null;
      this.#unexplainedCount = 0;
    } else {
      if (this.#outnumberedBy === 'list') this.#outnumberedBy = null;
      this.#finishSample(now);
      this.#startSample(now);
    }

    const isNowOutnumbered = this.#outnumberedBy !== null;
    const isRecovering = now < this.#settledAt && this.#detector.hasBacklog;
    // If we are newly outnumbered, our lease may be about to end.
    if (isNowOutnumbered !== wasOutnumbered || isRecovering || this.#side === 'minority')
      this.#unsettle(now);
    if (isNowOutnumbered && !this.hasLease) this.#side = 'minority';
    else this.#side = this.#isSettling(now) ? 'unknown' : 'majority';
  }

  #isNew(now: MonotonicMs): boolean {
    return now - this.#startedAt < WRITE_OFF_MS || this.#inherited !== null;
  }

  #resizeFleet(): void {
    const { aliveCount, missing } = this.#list;
    const missingCount = missing.size - Number(missing.has(this.#self.info.name));
    const size = Math.min(this.#fleetSize, 1 + aliveCount + missingCount);
    this.#fleetSize = Math.max(size, 1 + aliveCount);
  }

  #isOutnumberedInList(now: MonotonicMs): boolean {
    const { size, aliveCount, timings } = this.#list;
    if (size === 0) return this.expectsPeers && now - this.#startedAt >= timings.failMs;
    const inheritedSize = this.#catchUp.isComplete ? (this.#inherited?.size ?? 0) : 0;
    return isOutnumbered(aliveCount, Math.max(this.#fleetSize, inheritedSize));
  }

  #isSettling(now: MonotonicMs): boolean {
    if (this.#list.size === 0) return this.expectsPeers && !this.hasLease;
    if (now < this.#settledAt) return true;
    if (this.#outnumberedBy !== null) return false;
    return this.#sample !== null || this.#unexplainedCount > 0 || !this.#catchUp.isComplete;
  }

  /** One crash is worth a few probes. But only a conclusive sample can overturn another. */
  #startSample(now: MonotonicMs): void {
    const isAppeal = this.#outnumberedBy === 'sample';
    const isResting = now < this.#restUntil && this.#detector.hasQueued;
    if (this.#sample !== null || isResting || (this.#unexplainedCount === 0 && !isAppeal)) return;
    const silentCount = this.#unexplainedCount + this.#detector.doubtedCount;
    this.#sample = new ProbeSample(this.#list, this.#detector, this.#fleetSize, this.#random, now);
    this.#sample.grow(isAppeal ? this.#list.size : FOLLOW_UPS * silentCount);
    this.#unexplainedCount = 0;
  }

  #finishSample(now: MonotonicMs): void {
    const sample = this.#sample;
    if (sample === null) return;
    sample.tally();
    const { verdict } = sample;
    if (verdict === null && !sample.isExhausted) return;
    this.#sample = null;
    this.#outnumberedBy = verdict === 'minority' ? 'sample' : null;
    if (verdict === 'majority' && this.#unexplainedCount > 0)
      this.#restUntil = now + REST_MS_PER_DRAW * sample.size;
    // Where hosts crash all the time, `review` may never find us between two samples.
    if (verdict !== 'minority' && now >= this.#settledAt) this.#list.writeOff(now - WRITE_OFF_MS);
  }

  #unsettle(now: MonotonicMs): void {
    this.#settledAt = now + this.#list.timings.failMs;
  }

  #probeMissing(count: number): void {
    for (let left = Math.min(count, this.#list.missing.size); left > 0; left--)
      this.#detector.queueProbe(this.#list.nextMissing()!);
  }
}

/** `aliveCount` leaves out the host itself. */
function isOutnumbered(aliveCount: number, fleetSize: number): boolean {
  return 2 * (1 + aliveCount) <= fleetSize;
}
