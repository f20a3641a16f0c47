// Sends the news that a member has answered along the paths that the doubt about it has taken.
//
// Host B loses 80 % of its packets. A doubts it and tells three peers, two of which miss their
// probes too, and tell three more each. If an answer only helped whoever got it, the doubt would
// reach the whole fleet and never end. A host that wakes from a pause would fare worse: the fleet's
// probes overflow its socket, and each one that is lost there makes new doubts.
//
// So one answer ends a doubt everywhere. Whoever gets it vouches for B to each peer that it has
// exchanged the doubt with, and those do the same. A doubt takes two timeouts per hop, and a vouch
// none, so the vouch catches up. B gets about as many probes as it takes to get one answer through,
// whatever the size of the fleet.

import type { Address } from '../../base/pure/ids.ts';
import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import { timeoutScaleOf } from '../timeout-scale.ts';

/** We tell three peers of a doubt and three of a suspicion, and about as many tell us. */
const PEERS_MAX = 12;
/** With `lan`. */
const AGE_MS_MAX = {
  /**
   * An older doubt is owed no vouch, because those peers have stopped probing. When a partition
   * heals, such vouches would take the budget of the probes that clear the suspects.
   */
  doubt: 4000,
  /** An answer also ends the doubts that were still on their way, or each would spread anew. */
  offeredAnswer: 500,
  /** A vouch needs time to travel. If it was held up any longer, the member may have died since. */
  acceptedAnswer: 1000,
};

interface SharedDoubt {
  /** Those that have told us of it, or that we have told. */
  readonly peers: readonly Address[];
  readonly lastSharedAt: number;
}

export class Vouches {
  readonly #list: MemberList;
  readonly #doubts = new WeakMap<Member, SharedDoubt>();
  /** When each member last gave an answer that ended a doubt. */
  readonly #answeredAt = new WeakMap<Member, number>();
  /** For each peer, the members to vouch for. */
  readonly #unsent = new Map<Address, Set<Member>>();

  constructor(list: MemberList) {
    this.#list = list;
  }

  recordDoubt(member: Member, sharedWith: readonly Address[], now: MonotonicMs): void {
    const peers = new Set([...sharedWith, ...this.#peersInDoubt(member, now)]);
    this.#doubts.set(member, { peers: [...peers].slice(0, PEERS_MAX), lastSharedAt: now });
  }

  /** The member has answered us. */
  observeAnswer(member: Member, now: MonotonicMs): void {
    if (this.#peersInDoubt(member, now).length > 0) this.#endDoubt(member, now, member, now);
  }

  /** Passes a peer's vouch on. Returns false if it's too old to count. */
  accept(member: Member, answeredAt: number, reporter: Member, now: MonotonicMs): boolean {
    if (!this.#isRecent('acceptedAnswer', answeredAt, now)) return false;
    this.#endDoubt(member, answeredAt, reporter, now);
    return true;
  }

  /** Replies to a peer's doubt with a vouch. Returns false unless a doubt has only just ended. */
  tryVouch(member: Member, doubter: Address, now: MonotonicMs): boolean {
    if (member.isDoubted || !this.#isRecent('offeredAnswer', this.answeredAt(member), now)) {
      return false;
    }
    this.#queue(member, doubter);
    return true;
  }

  answeredAt(member: Member): number {
    return this.#answeredAt.get(member) ?? LONG_AGO;
  }

  get hasUnsent(): boolean {
    return this.#unsent.size > 0;
  }

  takeUnsent(): [peer: Address, members: ReadonlySet<Member>][] {
    const unsent = [...this.#unsent];
    this.#unsent.clear();
    return unsent;
  }

  #endDoubt(member: Member, answeredAt: number, source: Member, now: MonotonicMs): void {
    this.#answeredAt.set(member, Math.max(answeredAt, this.answeredAt(member)));
    for (const peer of this.#peersInDoubt(member, now)) {
      if (peer !== source.info.address) this.#queue(member, peer);
    }
    this.#doubts.delete(member);
  }

  #queue(member: Member, peer: Address): void {
    this.#unsent.set(peer, (this.#unsent.get(peer) ?? new Set<Member>()).add(member));
  }

  #peersInDoubt(member: Member, now: MonotonicMs): readonly Address[] {
    const doubt = this.#doubts.get(member);
    return doubt && this.#isRecent('doubt', doubt.lastSharedAt, now) ? doubt.peers : [];
  }

  #isRecent(what: keyof typeof AGE_MS_MAX, at: number, now: MonotonicMs): boolean {
    return now - at < timeoutScaleOf(this.#list.timings) * AGE_MS_MAX[what];
  }
}
