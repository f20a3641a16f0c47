// Backs off from *polls*, in which we ask the other voters whether they would declare a silent host
// failed (paxos-proposer.ts). A poll is *fruitless* if it leads to no proposal.
//
// Suppose host A's packets reach every voter except B. To B, A looks silent forever, so B would
// poll the others again and again, and every poll costs each voter a disk write.

import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Timings } from '../../base/pure/timings.ts';
import type { Session } from '../cluster-state-types.ts';

/** Fruitless polls beyond this many are followed by pauses of 2, 4, 8, … base intervals. */
const POLLS_BEFORE_BACKOFF = 3;
/** The longest pause between polls, in base intervals (a sixth of a lease each). */
const BACKOFF_INTERVALS_MAX = 16;

export class PollBackoff {
  readonly #timings: Timings;
  /**
   * Identifies the silent hosts' sessions that we are polling about. A *session* is a right to hold
   * locks.
   */
  #silentSessionsKey = '';
  /** How many polls about those sessions have been fruitless. */
  #fruitlessPollCount = 0;
  /** The earliest time for the next poll. */
  #nextPollAt = 0;

  constructor(timings: Timings) {
    this.#timings = timings;
  }

  allowsPoll(now: MonotonicMs): boolean {
    return now >= this.#nextPollAt;
  }

  /** Records which sessions are silent now, and resets the backoff if that set has changed. */
  trackSilentSessions(silent: readonly Session[]): void {
    const key = silent.map(({ id, number }) => `${id} ${number}`).join();
    if (key === this.#silentSessionsKey) return;
    this.#silentSessionsKey = key;
    this.#fruitlessPollCount = 0;
    this.#nextPollAt = LONG_AGO;
  }

  recordFruitlessPoll(now: MonotonicMs): void {
    this.#fruitlessPollCount += 1;
    const excess = this.#fruitlessPollCount - POLLS_BEFORE_BACKOFF;
    if (excess <= 0) return;
    this.#nextPollAt =
      now + this.#timings.baseIntervalMs * Math.min(BACKOFF_INTERVALS_MAX, 2 ** excess);
  }
}
