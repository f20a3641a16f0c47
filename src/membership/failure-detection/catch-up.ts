// Finds out when an agent that has just started has learned of all members. Every answer to a push
// says how many live members its sender knows, and we compare that with the size of our own list.
// The lists' checksums would be of no use here, because they seldom agree while hosts come and go.

import { type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import { roundMs } from '../../base/pure/timings.ts';
import type { MemberList } from '../list/member-list.ts';

/**
 * Our list is whole once no peer has known more members for this many rounds. One answer isn't
 * enough, because that peer may have just started too.
 */
const AGREEMENT_ROUNDS = 1.5;
/** Our peers may know members that we can't take, so we settle for our list after this long. */
const WHOLE_AFTER_MS = 60_000;

export class CatchUp {
  readonly #list: MemberList;
  #firstAnswerAt: number = NEVER;
  /** The most live members that any peer has reported. */
  #longestList = 0;
  /** Since when no peer has known more members than we do. */
  #agreedSince: number = NEVER;
  /** Whether our list has ever been as long as the longest that any peer had reported. */
  #hasCaughtUp = false;
  #hasWholeList = false;

  constructor(list: MemberList) {
    this.#list = list;
  }

  /** Whether we have had the whole list. Once this is true, it stays true. */
  get hasWholeList(): boolean {
    return this.#hasWholeList;
  }

  /** Whether peers have answered us, and all along have known more members than we do. */
  get isBehind(): boolean {
    return this.#firstAnswerAt !== NEVER && !this.#hasCaughtUp && !this.#hasWholeList;
  }

  /**
   * Compares our list with that of a peer that knows `liveCount` live members.
   *
   * A peer with a shorter list can't tell us that ours is whole: in a mass join, it's catching up
   * too. So we go by the longest list that we have heard of. But some of its members may have died
   * before we learned of them, so we also settle for peers that keep reporting as many as we have.
   */
  observeAnswer(liveCount: number, now: MonotonicMs): void {
    const list = this.#list;
    this.#firstAnswerAt = Math.min(this.#firstAnswerAt, now);
    this.#longestList = Math.max(this.#longestList, liveCount);
    this.#hasCaughtUp ||= list.size >= this.#longestList;

    const expected = liveCount < list.liveCount ? this.#longestList : liveCount;
    this.#agreedSince = expected > list.size ? NEVER : Math.min(this.#agreedSince, now);
    this.#hasWholeList ||= now - this.#agreedSince >= AGREEMENT_ROUNDS * roundMs(list.timings);
  }

  /** Settles for the list that we have, if we have waited long enough. Call this once per round. */
  review(now: MonotonicMs): void {
    this.#hasWholeList ||= now - this.#firstAnswerAt > WHOLE_AFTER_MS;
  }
}
