// Decides when an agent that has just started knows all members, so that its list is *complete*.
//
// Every answer to a gossip push says how many live members its sender knows, and we compare that
// with the size of our own list. We can't use the lists' checksums, because they seldom agree while
// hosts come and go.

import { type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import { roundMs } from '../../base/pure/timings.ts';
import type { MemberList } from '../list/member-list.ts';

/**
 * Our list is complete once this many gossip rounds have passed in which no peer knew more members
 * than we do. One answer isn't enough, because that peer may have just started too.
 */
const AGREEMENT_ROUNDS = 1.5;
/**
 * This long after the first answer, we treat our list as complete anyway. Some lists never catch
 * up, for example if we reject a member with invalid tags.
 */
const CATCH_UP_TIMEOUT_MS = 60_000;

export class CatchUp {
  readonly #list: MemberList;
  #firstAnswerAt: number = NEVER;
  #highestLiveCount = 0;
  /** Since when no peer has known more members than we do. NEVER while we are behind. */
  #agreedSince: number = NEVER;
  /** Whether our list has ever been as long as `#highestLiveCount`. */
  #hasCaughtUp = false;
  #isListComplete = false;

  constructor(list: MemberList) {
    this.#list = list;
  }

  /** Once our list is complete, this stays true. */
  get isListComplete(): boolean {
    return this.#isListComplete;
  }

  /** Whether peers have answered us, but our list has yet to catch up with theirs. */
  get isBehind(): boolean {
    return this.#firstAnswerAt !== NEVER && !this.#hasCaughtUp && !this.#isListComplete;
  }

  /**
   * Compares our list with that of a peer that knows `liveCount` live members.
   *
   * Normally our list only has to reach `liveCount`, since an earlier, higher count may include
   * members that have since died. But a peer that knows fewer live members than we do may still be
   * catching up itself. Then our list has to reach the highest count that any peer has reported.
   */
  observeAnswer(liveCount: number, now: MonotonicMs): void {
    const list = this.#list;
    this.#firstAnswerAt = Math.min(this.#firstAnswerAt, now);
    this.#highestLiveCount = Math.max(this.#highestLiveCount, liveCount);
    this.#hasCaughtUp ||= list.size >= this.#highestLiveCount;

    const expectedSize = liveCount < list.liveCount ? this.#highestLiveCount : liveCount;
    this.#agreedSince = expectedSize > list.size ? NEVER : Math.min(this.#agreedSince, now);
    this.#isListComplete ||= now - this.#agreedSince >= AGREEMENT_ROUNDS * roundMs(list.timings);
  }

  /** Treats the list as complete after `CATCH_UP_TIMEOUT_MS`. Call this once per round. */
  checkTimeout(now: MonotonicMs): void {
    this.#isListComplete ||= now - this.#firstAnswerAt > CATCH_UP_TIMEOUT_MS;
  }
}
