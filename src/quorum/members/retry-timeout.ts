// Decides how long to wait for the voters before a message is sent again (R3 in RULES.md).
//
// A fixed timeout mistakes a slow answer for a lost one. If the voters take 600 ms to answer and
// host A retries every 125 ms, A sends everything five times. If the answers are slow for lack of
// CPU, the extra packets slow them down further, and the cluster never recovers.
//
// So the timeout is the time that a majority has lately taken to answer, plus a margin, as in TCP
// (RFC 793). We measure it with heartbeats. Each acknowledgement names the heartbeat that it
// answers, so packet loss doesn't inflate the measurements, and a lossy LAN keeps its quick
// retries.

import { heartbeatMs, type Timings } from '../../base/pure/timings.ts';
import type { ClusterMember } from './cluster-member.ts';

/** The timeout is this multiple of the round trip, to allow for slightly slower answers. */
const MARGIN_FACTOR = 1.25;
/**
 * The cap on the measured timeout, in heartbeat intervals. Waiting longer would risk our lease.
 * Besides, a retry that other members relay may be faster than the direct route.
 */
const TIMEOUT_HEARTBEATS_MAX = 1.25;

export class RetryTimeout {
  readonly #timings: Timings;
  /** How long it takes until a majority has answered, smoothed. 0 until it is measured. */
  #majorityRoundTripMs = 0;
  #latestRoundTripMs = 0;

  constructor(timings: Timings) {
    this.#timings = timings;
  }

  /**
   * The latest round trip to a majority. It isn't smoothed, because callers use it to detect
   * overload, which can come and go within a few heartbeats.
   */
  get latestRoundTripMs(): number {
    return this.#latestRoundTripMs;
  }

  /** Returns how long to wait for an answer. `minMs` is the caller's timeout on a fast network. */
  timeoutMs(minMs: number): number {
    const maxMs = TIMEOUT_HEARTBEATS_MAX * heartbeatMs(this.#timings);
    return Math.max(minMs, Math.min(MARGIN_FACTOR * this.#majorityRoundTripMs, maxMs));
  }

  /**
   * Updates the estimates after a voter has answered the heartbeat sent at `sentAt`. Voters that
   * have been silent for a whole lease don't count, however fast they once were.
   */
  update(otherVoters: readonly ClusterMember[], answersNeeded: number, sentAt: number): void {
    const answering = otherVoters.filter(
      ({ ackedHeartbeatSentAt }) => sentAt - ackedHeartbeatSentAt <= this.#timings.leaseMs,
    );
    const slowestOfFastestMajority = (timesMs: number[]): number =>
      timesMs
        .sort((a, b) => a - b)
        .slice(0, answersNeeded)
        .at(-1) ?? 0;
    this.#majorityRoundTripMs = slowestOfFastestMajority(
      answering.map(({ roundTripMs }) => roundTripMs).filter((ms) => ms !== null),
    );
    this.#latestRoundTripMs = slowestOfFastestMajority(
      answering.map(({ lastRoundTripMs }) => lastRoundTripMs).filter((ms) => ms !== null),
    );
  }
}
