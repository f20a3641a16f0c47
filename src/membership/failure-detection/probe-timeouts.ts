// Decides how long a probe waits for its answer. The timeout is 1.5 times the largest of three
// estimates: the member's round trip, the network's typical round trip, and our own CPU delay. It
// stays between 150 ms and a second with `lan`, so on a healthy network it's simply 150 ms.
//
// Suppose one estimate served all members. Host A stalls for four seconds, and then answers all of
// our probes. From then on we would give every member seconds to answer, and take five times as
// long to notice that B has crashed. A host on another continent would do the same, for good. So
// each member has its own round trips, and only what most of them share counts for all.
//
// Now suppose the whole network is slow for a while. In a fleet, we only ask B every few minutes,
// so its slow round trips would outlast their cause, and delay the news of its crash. If they
// simply expired, a host that really is slow would flap. So we note how much of each round trip
// all members shared, and deduct that part once the network has recovered.

import { clamp, lowerMedian } from '../../base/pure/numbers.ts';
import type { Timings } from '../../base/pure/timings.ts';
import type { Member, RoundTrip } from '../list/member.ts';
import { timeoutScaleOf } from '../timeout-scale.ts';

/** With `lan`. A late answer still counts, so a round trip may take as long as several timeouts. */
const TIMEOUT_MS = { min: 150, max: 1000 };
/** The timeout, as a multiple of a slow round trip. */
const MARGIN = 1.5;
/**
 * If our timers are late, we expect a round trip to take this many times as long: a timer waits for
 * the CPU once, and a socket's queue many times. Late answers would only tell us of a busy CPU
 * after our retries had made it worse.
 */
const ROUND_TRIP_PER_LATENESS = 10;
/**
 * Under a CPU quota, timers run late although answers are prompt. We learn that lateness, and
 * ignore up to `margin` times as much.
 */
const HARMLESS = { gain: 1 / 16, margin: 4 };
const SAMPLES_PER_MEMBER = 5;
/** How many different members we take the state of the network from. */
const RECENT_MAX = 7;

export class ProbeTimeouts {
  readonly #timings: () => Timings;
  /** The members that have answered most recently, oldest first. */
  readonly #recent = new Set<Member>();
  /** How late we were in the last three steps that found a timer due. */
  #latenessMs: readonly number[] = [0, 0, 0];
  /** A moving average of how late we may be without delaying any answer. */
  #harmlessMs = 0;

  constructor(timings: () => Timings) {
    this.#timings = timings;
  }

  recordLateness(lateMs: number): void {
    this.#latenessMs = [lateMs, ...this.#latenessMs.slice(0, -1)];
  }

  record(member: Member, roundTripMs: number): void {
    this.#recent.delete(member);
    const [sharedMs = 0] = this.#recentMs.toSorted((a, b) => a - b);
    const roundTrip = { ms: roundTripMs, sharedMs };
    member.roundTrips = [roundTrip, ...member.roundTrips].slice(0, SAMPLES_PER_MEMBER);
    if (roundTripMs < this.#limitsMs.min) this.#learnHarmlessLateness();
    this.#recent.add(member);
    const [oldest] = this.#recent;
    if (this.#recent.size > RECENT_MAX) this.#recent.delete(oldest!);
  }

  /** For a member with these round trips. */
  timeoutMs(roundTrips: readonly RoundTrip[], isDoubted = false): number {
    const { typicalMs } = this;
    const ownMs = slowRoundTripMs(roundTrips, typicalMs, isDoubted);
    return clamp(MARGIN * Math.max(ownMs, typicalMs, this.#cpuDelayMs), this.#limitsMs);
  }

  get #cpuDelayMs(): number {
    return ROUND_TRIP_PER_LATENESS * (lowerMedian(this.#latenessMs)! - this.#harmlessMs);
  }

  /** An answer was prompt, so our latest lateness did no harm, unless it was a whole stall. */
  #learnHarmlessLateness(): void {
    const lateMs = this.#latenessMs[0]!;
    if (lateMs >= this.#limitsMs.min) return;
    this.#harmlessMs += HARMLESS.gain * (HARMLESS.margin * lateMs - this.#harmlessMs);
  }

  get #limitsMs(): typeof TIMEOUT_MS {
    const scale = timeoutScaleOf(this.#timings());
    return { min: scale * TIMEOUT_MS.min, max: scale * TIMEOUT_MS.max };
  }

  /** In a large cluster, a member's own samples are missing or old. This is how things are now. */
  get typicalMs(): number {
    return lowerMedian(this.#recentMs) ?? 0;
  }

  get #recentMs(): number[] {
    const live = [...this.#recent].filter(({ isLive }) => isLive);
    return live.map(({ roundTrips }) => roundTrips[0]!.ms);
  }
}

/**
 * A member's second slowest round trip, because one slow answer says nothing about the next. Once
 * we doubt it, we take the third slowest: two may date from a busy moment long ago, and must not
 * stretch every timeout. Each sample first loses the part that the network has since recovered.
 */
function slowRoundTripMs(
  roundTrips: readonly RoundTrip[],
  typicalMs: number,
  isDoubted: boolean,
): number {
  const samplesMs = roundTrips.map(({ ms, sharedMs }) => ms - Math.max(0, sharedMs - typicalMs));
  const [firstMs = 0, secondMs = firstMs, thirdMs = 0] = samplesMs.toSorted((a, b) => b - a);
  return isDoubted ? thirdMs : secondMs;
}
