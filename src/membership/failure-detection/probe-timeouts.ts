// Decides how long a probe waits for its answer. The timeout is 1.5 times the largest of three
// estimates: the member's round trip, the network's typical round trip, and our own CPU delay. With
// the timing profile `lan`, the timeout stays between 150 ms and a second.
//
// We keep round trips per member, and use the median of several members for the network. Suppose
// host A stalls for four seconds, and then answers all of our probes. With a single estimate, every
// member would get a long timeout, and we would take five times as long to notice that B has
// crashed. A host on another continent would have that effect permanently.
//
// Now suppose the whole network is slow for a while. In a large cluster, we only contact B every
// few minutes, so its slow samples would linger, and we would be late to notice its crash. Samples
// can't simply expire, or a host that really is slow would flap. So each sample notes the delay
// that all members shared, and we deduct that part once the network has recovered.

import { clamp, lowerMedian } from '../../base/pure/numbers.ts';
import type { Timings } from '../../base/pure/timings.ts';
import type { Member, RoundTrip } from '../list/member.ts';
import { timeoutScaleOf } from '../timeout-scale.ts';

/**
 * The timeout's bounds with the profile `lan`. We accept an answer even after its timeout, so a
 * member can stay live although its round trip exceeds `max`.
 */
const TIMEOUT_LIMITS_MS = { min: 150, max: 1000 };
/** The timeout, as a multiple of the largest estimate. */
const TIMEOUT_FACTOR = 1.5;
/**
 * The round trip that we expect for each millisecond that our timers are late. Late timers reveal a
 * busy CPU. Packets are delayed even more than timers, because each also waits for the packets
 * ahead of it. If we waited for late answers to raise the timeout, our retries would already have
 * added to the load.
 */
const ROUND_TRIP_PER_LATENESS = 10;
/**
 * Under a CPU quota, timers run late although answers are prompt. We keep a moving average of that
 * harmless lateness, and ignore up to `margin` times as much.
 */
const HARMLESS_LATENESS = { gain: 1 / 16, margin: 4 };
const SAMPLES_PER_MEMBER = 5;
/** The typical round trip comes from at most this many members. */
const RECENT_MEMBERS_MAX = 7;

export class ProbeTimeouts {
  readonly #timings: () => Timings;
  /** The members that have answered most recently, oldest first. */
  readonly #recentMembers = new Set<Member>();
  /** How late our last three timers fired, newest first. */
  #latenessMs: readonly number[] = [0, 0, 0];
  /** How late our timers may be without lengthening the timeout. */
  #harmlessLatenessMs = 0;

  constructor(timings: () => Timings) {
    this.#timings = timings;
  }

  recordLateness(lateMs: number): void {
    this.#latenessMs = [lateMs, ...this.#latenessMs.slice(0, -1)];
  }

  recordRoundTrip(member: Member, roundTripMs: number): void {
    this.#recentMembers.delete(member);
    // The quickest of the other members shows how much of the delay everybody shares.
    const [sharedMs = 0] = this.#recentRoundTripsMs.toSorted((a, b) => a - b);
    const roundTrip = { ms: roundTripMs, sharedMs };
    member.roundTrips = [roundTrip, ...member.roundTrips].slice(0, SAMPLES_PER_MEMBER);
    if (roundTripMs < this.#limitsMs.min) this.#learnHarmlessLateness();
    this.#recentMembers.add(member);
    const [oldest] = this.#recentMembers;
    if (this.#recentMembers.size > RECENT_MEMBERS_MAX) this.#recentMembers.delete(oldest!);
  }

  timeoutMs(roundTrips: readonly RoundTrip[], isDoubted = false): number {
    const { typicalMs } = this;
    const memberMs = slowRoundTripMs(roundTrips, typicalMs, isDoubted);
    return clamp(TIMEOUT_FACTOR * Math.max(memberMs, typicalMs, this.#cpuDelayMs), this.#limitsMs);
  }

  get #cpuDelayMs(): number {
    return ROUND_TRIP_PER_LATENESS * (lowerMedian(this.#latenessMs)! - this.#harmlessLatenessMs);
  }

  /**
   * Adds our latest timer's lateness to the average of harmless lateness, unless that timer was
   * late enough to count as a stall. Call this after a prompt answer.
   */
  #learnHarmlessLateness(): void {
    const lateMs = this.#latenessMs[0]!;
    if (lateMs >= this.#limitsMs.min) return;
    this.#harmlessLatenessMs +=
      HARMLESS_LATENESS.gain * (HARMLESS_LATENESS.margin * lateMs - this.#harmlessLatenessMs);
  }

  get #limitsMs(): typeof TIMEOUT_LIMITS_MS {
    const scale = timeoutScaleOf(this.#timings());
    return { min: scale * TIMEOUT_LIMITS_MS.min, max: scale * TIMEOUT_LIMITS_MS.max };
  }

  /**
   * The median round trip of the live members that answered last, or 0 if there are none. In a
   * large cluster, a single member's samples are often missing or old.
   */
  get typicalMs(): number {
    return lowerMedian(this.#recentRoundTripsMs) ?? 0;
  }

  get #recentRoundTripsMs(): number[] {
    const live = [...this.#recentMembers].filter(({ isLive }) => isLive);
    return live.map(({ roundTrips }) => roundTrips[0]!.ms);
  }
}

/**
 * Returns a member's second slowest round trip, so that one outlier doesn't count. A *doubted*
 * member (list/member.ts) may be dead, and must miss several probes before we suspect it. For such
 * a member we take the third slowest, or two samples from an old busy spell would stretch every one
 * of those timeouts. We first deduct any network-wide delay that has since ended.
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
