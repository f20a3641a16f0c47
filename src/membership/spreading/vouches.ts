// Ends a *doubt*, an agent's request that its peers probe a member too, once that member has
// answered somebody. A *vouch* is the message that says "this member has just answered, so stop
// probing it". It is like the ack that the SWIM protocol forwards after a ping-req, but it follows
// every path that the doubt has taken.
//
// Suppose host B loses 80 % of its packets. A doubts B and tells three peers. Two of them get no
// answer from B either, and each tells three more. Without vouches, the doubt would reach the whole
// fleet and never end.
//
// So an agent that gets an answer vouches for B to each peer with which it has exchanged the doubt.
// Those peers do the same. A doubt waits for two probe timeouts per hop, but a vouch doesn't wait,
// so it catches up. B gets about as many probes as it takes to get one answer through, whatever the
// size of the fleet.

import type { Address } from '../../base/pure/ids.ts';
import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import { timeoutScaleOf } from '../timeout-scale.ts';

/**
 * How many peers we remember per doubt. We tell three peers when we begin to doubt a member, and
 * three more when we suspect it. About six peers tell us of their own doubt.
 */
const PEERS_PER_DOUBT_MAX = 12;
/** How long doubts and answers stay relevant with the `lan` profile (see timeout-scale.ts). */
const AGE_MS_MAX = {
  /**
   * We don't vouch for an older doubt, because the peers have stopped probing by then. After a
   * partition, such vouches would use up the traffic budget that we need to probe the suspects.
   */
  doubt: 4000,
  /**
   * For this long after a member's answer, we reply to further doubts about it with a vouch, so
   * that they don't spread.
   */
  offeredAnswer: 500,
  /** We accept a vouch for an answer up to this age. After that, the member may have died. */
  acceptedAnswer: 1000,
};

interface SharedDoubt {
  /** The peers that have told us of the doubt, or that we have told. */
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

  /** Remembers with whom we have exchanged a doubt, so that we can send them a vouch later. */
  recordDoubt(member: Member, sharedWith: readonly Address[], now: MonotonicMs): void {
    const peers = new Set([...sharedWith, ...this.#peersSharingDoubt(member, now)]);
    this.#doubts.set(member, {
      peers: [...peers].slice(0, PEERS_PER_DOUBT_MAX),
      lastSharedAt: now,
    });
  }

  /** Vouches for a member that has answered us, if we have recently exchanged a doubt about it. */
  observeAnswer(member: Member, now: MonotonicMs): void {
    if (this.#peersSharingDoubt(member, now).length > 0) this.#endDoubt(member, now, member, now);
  }

  /** Accepts a peer's vouch and passes it on. Returns false if the member's answer is too old. */
  accept(member: Member, answeredAt: number, reporter: Member, now: MonotonicMs): boolean {
    if (!this.#isRecent('acceptedAnswer', answeredAt, now)) return false;
    this.#endDoubt(member, answeredAt, reporter, now);
    return true;
  }

  /**
   * Replies to a peer's doubt with a vouch if the member has only just answered, and we no longer
   * doubt it. Returns whether we vouched.
   */
  tryVouch(member: Member, doubter: Address, now: MonotonicMs): boolean {
    if (member.isDoubted || !this.#isRecent('offeredAnswer', this.answeredAt(member), now)) {
      return false;
    }
    this.#queueVouch(member, doubter);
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

  /**
   * Queues a vouch for each peer that shares the doubt, except `reporter`, and forgets the doubt.
   */
  #endDoubt(member: Member, answeredAt: number, reporter: Member, now: MonotonicMs): void {
    this.#answeredAt.set(member, Math.max(answeredAt, this.answeredAt(member)));
    for (const peer of this.#peersSharingDoubt(member, now)) {
      if (peer !== reporter.info.address) this.#queueVouch(member, peer);
    }
    this.#doubts.delete(member);
  }

  #queueVouch(member: Member, peer: Address): void {
    this.#unsent.set(peer, (this.#unsent.get(peer) ?? new Set<Member>()).add(member));
  }

  #peersSharingDoubt(member: Member, now: MonotonicMs): readonly Address[] {
    const doubt = this.#doubts.get(member);
    return doubt && this.#isRecent('doubt', doubt.lastSharedAt, now) ? doubt.peers : [];
  }

  #isRecent(kind: keyof typeof AGE_MS_MAX, at: number, now: MonotonicMs): boolean {
    return now - at < timeoutScaleOf(this.#list.timings) * AGE_MS_MAX[kind];
  }
}
