// Finds out who has sent us a packet, and tells others who we are.
//
// To keep heartbeats small, a packet names its sender only by an *incarnation*, eight bytes that
// identify one run of an agent. If we don't know that incarnation, we ask `who`, and the sender
// replies with a `hello` that carries its id, name, address and a nonce. The incarnation is a hash
// of the id and the nonce, so we can check the reply.

import { type Incarnation, NO_INCARNATION, sameIncarnation } from '../../base/pure/hash.ts';
import { type Address, incarnationOf } from '../../base/pure/ids.ts';
import type { LocalMember } from '../list/local-member.ts';
import { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import { mergeHeader } from '../list/merge.ts';
import type {
  GossipDropReason,
  GossipMessage,
  GossipStep,
  Header,
  Introduction,
  Who,
} from '../messages.ts';
import { RateLimit } from './introduction-limit.ts';

export class Introductions {
  readonly #rateLimit = new RateLimit();
  readonly #clusterName: string;
  readonly #self: LocalMember;
  readonly #list: MemberList;

  constructor(clusterName: string, self: LocalMember, list: MemberList) {
    this.#clusterName = clusterName;
    this.#self = self;
    this.#list = list;
  }

  introduce(
    to: readonly Address[],
    { wantsAnswer }: Pick<Introduction, 'wantsAnswer'>,
    step: GossipStep,
  ): void {
    const { id, nonce, info } = this.#self;
    step.send(to, { kind: 'hello', wantsAnswer, clusterName: this.#clusterName, id, nonce, info });
  }

  /** Asks whoever is at these addresses to introduce themselves. */
  askWho(to: readonly Address[], step: GossipStep): void {
    step.send(to, { kind: 'who', incarnation: NO_INCARNATION });
  }

  /** Drops a packet from an unknown sender, and asks who it is if the rate limit allows. */
  handleUnknownSender(sender: Incarnation, from: Address, step: GossipStep): void {
    step.drop('unknown-sender');
    if (this.#rateLimit.trySpendOnWho(sender, step)) {
      step.send([from], { kind: 'who', incarnation: sender });
    }
  }

  /**
   * Returns the sender of a packet and records its heartbeat. Returns undefined if the sender is
   * unknown or refused. Also handles `who` and `hello`, and asks unknown senders who they are.
   */
  identify(
    from: Address,
    header: Header,
    message: GossipMessage | null,
    step: GossipStep,
  ): Member | undefined {
    this.#rateLimit.refill(this.#list.size, this.#list.timings.baseIntervalMs, step.now);
    if (message?.kind === 'hello') {
      const refusal = this.#admit(from, header, message, step);
      if (refusal !== null) {
        step.drop(refusal);
        return undefined;
      }
    }
    const member = this.#list.get(header.sender);
    if (member !== undefined) mergeHeader(this.#list, member, header, from, step.now);
    if (message?.kind === 'who') this.#answerWho(message, from, member, step);
    else if (member === undefined) this.handleUnknownSender(header.sender, from, step);
    return member;
  }

  /**
   * Adds the sender of a `hello` to our list, and replies if asked to and the rate limit allows.
   * Returns why we refuse the sender, or null.
   */
  #admit(
    from: Address,
    header: Header,
    hello: Introduction,
    step: GossipStep,
  ): GossipDropReason | null {
    const { clusterName, id, nonce, info, wantsAnswer } = hello;
    if (!sameIncarnation(incarnationOf(id, nonce), header.sender)) return 'false-introduction';
    if (clusterName !== this.#clusterName) return 'foreign-cluster';
    const member = new Member(id, header.sender, info, header.clusterHash, step.now);
    if (this.#list.add(member, from) === null) return 'list-full';
    if (wantsAnswer && this.#rateLimit.trySpend('unknown', step)) {
      this.introduce([from], { wantsAnswer: false }, step);
    }
    return null;
  }

  /**
   * Replies with a `hello`, unless the `who` is meant for another process or exceeds the rate
   * limit. If we don't know the asker, we request its `hello` too.
   */
  #answerWho(who: Who, from: Address, asker: Member | undefined, step: GossipStep): void {
    const isForAnyone = sameIncarnation(who.incarnation, NO_INCARNATION);
    if (!isForAnyone && !this.#list.isSelf(who.incarnation)) return step.drop('who-for-another');
    const isAtKnownAddress = asker?.info.address === from;
    if (this.#rateLimit.trySpend(isAtKnownAddress ? 'known' : 'unknown', step)) {
      this.introduce([from], { wantsAnswer: asker === undefined }, step);
    }
  }
}
