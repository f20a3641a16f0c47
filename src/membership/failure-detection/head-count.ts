// Decides whether this host is *cut off*: it reaches neither a majority of the voters nor more than
// half of the fleet. This *head count* sends no packets of its own, unlike a roll call
// (roll-call.ts). It counts the live members in our list. Lists differ between hosts, so locks and
// leases must not rely on the result.
//
// Without a head count, a load balancer that is cut off from a thousand hosts would suspect them
// all, drop healthy servers, and never conclude that the fault is its own.
//
// The *fleet* is the live hosts plus the *counted suspects*. While we are in the majority, we count
// a suspect for a minute. In a minority, we count it until the list forgets it, an hour later. A
// new host takes the place of a counted suspect instead of growing the fleet. Otherwise a rollout
// that replaces hosts would look like a partition.

import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { MemberList } from '../list/member-list.ts';
import type { Answer } from '../messages.ts';
import type { MembershipOptions, UpperLayer } from '../options.ts';
import { CatchUp } from './catch-up.ts';
import { type FailureDetector, FOLLOW_UP_PROBES } from './failure-detector.ts';

/** Our side of a partition. `unknown` means that our list is still changing too much to act on. */
export type Side = 'majority' | 'minority' | 'unknown';

/** The states, each with the side that users see. `HeadCount.#nextState` has the transitions. */
const SIDE_BY_STATE = {
  /** Our list isn't complete yet (catch-up.ts). */
  joining: 'unknown',
  /** We reach more than half of the fleet. */
  connected: 'majority',
  /** We have a new suspect, and don't know yet how many will follow. */
  checking: 'unknown',
  /** We reach no more than half, and not the voters either. */
  'cut-off': 'minority',
  /** We reach no more than half. We still seem to reach the voters, but that may not last. */
  outnumbered: 'unknown',
  /** We reach no more than half, but the voters have stayed on our side. */
  'with-voters': 'majority',
  /** We reach more than half again, and the rest may still be coming back. */
  recovering: 'unknown',
} as const satisfies Record<string, Side>;
type State = keyof typeof SIDE_BY_STATE;

/** How long a suspect still counts as part of the fleet, if we are in the majority. */
const SUSPECT_COUNTED_FOR_MS = 60_000;

export class HeadCount {
  readonly #upperLayer: UpperLayer;
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #detector: FailureDetector;
  readonly #catchUp: CatchUp;
  readonly #startedAt: MonotonicMs;
  #state: State = 'joining';
  /** When the state last changed, or a suspect last came back. */
  #changedAt: MonotonicMs;
  /** The number of hosts in the fleet, including this one. */
  #fleetSize = 1;
  /**
   * The fleet size that a peer in a minority reported. An agent that starts during a partition
   * needs this, because peers don't tell it of hosts that are already suspect. It would otherwise
   * take its own side for the whole fleet.
   */
  #inheritedFleet: { readonly size: number; readonly until: number } | null = null;

  constructor(options: MembershipOptions, detector: FailureDetector, now: MonotonicMs) {
    this.#upperLayer = options.above;
    this.#self = options.self;
    this.#list = options.list;
    this.#detector = detector;
    this.#catchUp = new CatchUp(options.list);
    this.#startedAt = now;
    this.#changedAt = now;
  }

  get side(): Side {
    return SIDE_BY_STATE[this.#state];
  }

  /** Whether this agent has just started, and its peers know more members than it does. */
  get isCatchingUp(): boolean {
    return this.#catchUp.isBehind;
  }

  /**
   * Whether we are still waiting for a complete list, and aren't known to be in the majority.
   * Unlike `isCatchingUp`, this also holds while no peer answers.
   */
  get awaitsList(): boolean {
    return !this.#catchUp.isListComplete && this.side !== 'majority';
  }

  /** Recomputes the state. Call this after handling each packet or timer. */
  update(now: MonotonicMs): void {
    this.#resizeFleet();
    const state = this.#nextState(now);
    if (state === this.#state) return;
    this.#state = state;
    this.#changedAt = now;
    // Suspects only expire while we are in the majority. If hosts crash all the time, we may be
    // back in `checking` before each `onRound`, so we expire them here too.
    this.#expireSuspectsIfInMajority(now);
  }

  #nextState(now: MonotonicMs): State {
    const state = this.#state;
    const { size, liveCount, timings } = this.#list;
    const { isFollowingUp, rollCall } = this.#detector;
    const hasSettled = now - this.#changedAt >= timings.failMs && !rollCall.isRunning;

    if (size === 0) {
      if (this.#upperLayer.reachesVoters() || !this.#upperLayer.expectsPeers()) return 'connected';
      return now - this.#startedAt < timings.failMs ? 'joining' : 'cut-off';
    }

    const inheritedSize = this.#catchUp.isListComplete ? (this.#inheritedFleet?.size ?? 0) : 0;
    if (isOutnumbered(liveCount, Math.max(this.#fleetSize, inheritedSize))) {
      if (!this.#upperLayer.reachesVoters()) return 'cut-off';
      if (state === 'with-voters' || (state === 'outnumbered' && hasSettled)) return 'with-voters';
      return 'outnumbered';
    }

    if (this.#wasOutnumbered || (state === 'recovering' && !hasSettled)) return 'recovering';
    if (!this.#catchUp.isListComplete) return 'joining';
    // If several hosts flap, one roll call follows another. So we only wait for the first one to
    // end after `#changedAt`.
    const awaitsRollCall = rollCall.isRunning && rollCall.endedAt < this.#changedAt;
    if (isFollowingUp || (state !== 'connected' && awaitsRollCall)) return 'checking';
    return 'connected';
  }

  /**
   * Returns the fleet size to tell our peers, or 0 if we seem to be in the majority but may have
   * undercounted. That can happen in two ways. A new agent may never have seen the whole fleet. And
   * an agent that reaches the voters considers itself in the majority, so it stops counting
   * suspects even on the smaller side of a partition.
   */
  sizeToReport(now: MonotonicMs): number {
    if (isOutnumbered(this.#list.liveCount, this.#fleetSize)) return this.#fleetSize;
    const isSure =
      this.side === 'majority' && !this.#upperLayer.reachesVoters() && !this.#isNewAgent(now);
    return isSure ? this.#fleetSize : 0;
  }

  /** Learns from a peer's answer whether our list is complete, and how large the fleet is. */
  observeAnswer({ liveCount, fleetSize }: Answer, now: MonotonicMs): void {
    this.#catchUp.observeAnswer(liveCount, now);

    if (fleetSize === 0) return;
    if (isOutnumbered(liveCount, fleetSize)) {
      // The peer is in a minority. If we are new, we never saw the hosts on the other side, so we
      // adopt the peer's fleet size.
      if (this.#isNewAgent(now) && fleetSize > this.#fleetSize) {
        this.#inheritedFleet = { size: fleetSize, until: now + SUSPECT_COUNTED_FOR_MS };
      }
    } else if (this.#wasOutnumbered && !isOutnumbered(this.#list.liveCount, fleetSize)) {
      // The fleet shrank while we were away. By the peer's count, we are a majority.
      this.#fleetSize = fleetSize;
      this.#inheritedFleet = null;
    }
  }

  /** Notes that a suspect is back. If a partition may be healing, we probe more suspects. */
  observeSuspicionEnd(now: MonotonicMs): void {
    this.#changedAt = now;
    if (this.#wasOutnumbered || this.#state === 'recovering') {
      this.#probeCountedSuspects(FOLLOW_UP_PROBES);
    }
  }

  /** Handles timeouts once per gossip round, and probes a suspect if we are cut off. */
  onRound(now: MonotonicMs): void {
    this.#catchUp.checkTimeout(now);
    if (this.#inheritedFleet !== null && now > this.#inheritedFleet.until) {
      this.#inheritedFleet = null;
    }
    if (this.#state === 'cut-off') this.#probeCountedSuspects(1);
    this.#expireSuspectsIfInMajority(now);
  }

  /** Whether the last `update` found that we reach no more than half of the fleet. */
  get #wasOutnumbered(): boolean {
    const state = this.#state;
    return state === 'cut-off' || state === 'outnumbered' || state === 'with-voters';
  }

  #isNewAgent(now: MonotonicMs): boolean {
    return now - this.#startedAt < SUSPECT_COUNTED_FOR_MS || this.#inheritedFleet !== null;
  }

  #expireSuspectsIfInMajority(now: MonotonicMs): void {
    if (this.side === 'majority') this.#list.expireCountedSuspects(now - SUSPECT_COUNTED_FOR_MS);
  }

  /**
   * Clamps the fleet size between the number of live hosts and that number plus the counted
   * suspects.
   */
  #resizeFleet(): void {
    const { liveCount, countedSuspects } = this.#list;
    const suspectCount = countedSuspects.size - Number(countedSuspects.has(this.#self.info.name));
    const size = Math.min(this.#fleetSize, 1 + liveCount + suspectCount);
    this.#fleetSize = Math.max(size, 1 + liveCount);
  }

  /** Probes counted suspects. We skip older suspects, which may have died long ago. */
  #probeCountedSuspects(count: number): void {
    for (const member of this.#list.nextCountedSuspects(count)) this.#detector.queueProbe(member);
  }
}

/** Whether a host and its `liveCount` live peers make up no more than half of the fleet. */
function isOutnumbered(liveCount: number, fleetSize: number): boolean {
  return 2 * (1 + liveCount) <= fleetSize;
}
