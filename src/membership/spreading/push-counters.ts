// Builds and sends *digests*, the messages that list members with their heartbeat counters.
//
// Once per gossip round (a second by default), we *push* a digest to a random peer. The digest has
// to fit in one datagram, so in a large cluster it may take minutes until we mention a given
// member. Some things can't wait. For example, when we *doubt* that a member is alive, we want our
// peers to probe it. Urgent items go to a few random peers right away as *news*, and each peer
// passes them on. News reaches about 19 in 20 members, and anti-entropy.ts covers the rest.

import type { Address } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import { Rotation } from '../../base/pure/rotation.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import { type DigestItem, type GossipStep, LIST_LIMITS } from '../messages.ts';
import { complainIfUnreachable } from './address-check.ts';
import { Vouches } from './vouches.ts';

/** How many peers get a piece of news from each member that learns it. */
export const FAN_OUT = 3;
/**
 * How many recent suspects (`MemberList.countedSuspects`) each round's push includes. We include
 * suspects because one may have shut down cleanly while we were cut off, and the peer's answer
 * tells us if it has. Comparing checksums (anti-entropy.ts) wouldn't reveal that, since they only
 * cover live members.
 */
const SUSPECTS_PER_PUSH = 12;
/** How many other members fit in a digest. One item is our own. */
export const OTHER_ITEMS_MAX = LIST_LIMITS.entriesMax - 1;

export class DigestSender {
  readonly vouches: Vouches;
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #random: Random;
  readonly #unsentNews = new Rotation<Member>();
  /** Our position in the list. Each round's push continues from here. */
  #cursor: number;

  constructor(self: LocalMember, list: MemberList, random: Random) {
    this.vouches = new Vouches(list);
    this.#self = self;
    this.#list = list;
    this.#random = random;
    this.#cursor = random.below(LIST_LIMITS.membersMax);
  }

  /** Queues this member's item to be sent as news. */
  announce(member: Member): void {
    this.#unsentNews.add(member);
  }

  get hasNews(): boolean {
    return this.#unsentNews.size > 0;
  }

  /** Sends a batch of queued news to random peers, and notes whom we have told of each doubt. */
  sendNews(step: GossipStep): void {
    const batch = this.#unsentNews.next(OTHER_ITEMS_MAX);
    const peers = this.randomAddresses(FAN_OUT);
    this.sendNewsAbout(peers, batch, step);
    for (const member of batch) {
      this.#unsentNews.delete(member);
      if (member.isDoubted) this.vouches.recordDoubt(member, peers, step.now);
    }
  }

  /**
   * Sends each peer its queued *vouches*, which say that a doubted member has answered
   * (vouches.ts).
   */
  sendVouches(step: GossipStep): void {
    for (const [peer, members] of this.vouches.takeUnsent()) {
      const items = [...members].slice(0, LIST_LIMITS.entriesMax).map((member) => ({
        ...digestItemOf(member, step.now),
        ageMs: step.now - this.vouches.answeredAt(member),
      }));
      step.send([peer], { kind: 'vouch', entries: items });
    }
  }

  randomAddresses(count: number): Address[] {
    return this.#list.randomPeers(count, this.#random).map(({ info }) => info.address);
  }

  /**
   * Returns the members for this round's push: a few recent suspects, and the list's next part.
   */
  nextPushMembers(): Member[] {
    const members = new Set(this.#list.nextCountedSuspects(SUSPECTS_PER_PUSH));
    while (members.size < Math.min(this.#list.size, OTHER_ITEMS_MAX)) {
      this.#cursor = (this.#cursor + 1) % this.#list.size;
      members.add(this.#list.at(this.#cursor)!);
    }
    return [...members];
  }

  /** Sends a probe, which is a push with only our own item. */
  sendProbe(to: Member, step: GossipStep): void {
    this.sendPush(to, [], null, step);
  }

  /**
   * Probes a member that we list as departed. We include our item for the member, so that it can
   * correct us if it's still running.
   */
  sendProbeWithItem(to: Member, step: GossipStep): void {
    this.sendPush(to, [to], null, step);
  }

  sendPush(
    to: Member,
    members: readonly Member[],
    checksum: number | null,
    step: GossipStep,
  ): void {
    complainIfUnreachable(to, this.#list, step);
    const items = this.#digestOf(members, step.now);
    step.send([to.info.address], { kind: 'push', entries: items, checksum });
  }

  sendNewsAbout(to: readonly Address[], members: readonly Member[], step: GossipStep): void {
    step.send(to, { kind: 'news', entries: this.#digestOf(members, step.now) });
  }

  /**
   * Returns the items for our answer to a push. Our own item comes first. A pushed member is
   * included if we have newer data about it, or if we suspect it and the sender doesn't doubt it.
   */
  itemsForAnswer(pushed: readonly DigestItem[], now: MonotonicMs): DigestItem[] {
    const members = pushed
      .map((item) => {
        const member = this.#list.get(item.incarnation);
        return member !== undefined && isWorthAnswering(member, item) ? member : null;
      })
      .filter((member) => member !== null);
    return this.#digestOf(members, now);
  }

  #digestOf(members: readonly Member[], now: MonotonicMs): DigestItem[] {
    const others = members.slice(0, OTHER_ITEMS_MAX).map((member) => digestItemOf(member, now));
    return [this.ownItem(now), ...others];
  }

  ownItem(now: MonotonicMs): DigestItem {
    const { incarnation, load, values } = this.#self;
    const counter = this.#self.counterAt(now);
    return { incarnation, counter, ageMs: 0, load, version: values.version, isDoubted: false };
  }
}

/** Returns a member's item. Its age is the time since the member's last known heartbeat. */
export function digestItemOf(member: Member, now: MonotonicMs): DigestItem {
  const { incarnation, counter, load, values, isDoubted } = member;
  const ageMs = Math.max(0, now - member.sentAtByAge);
  return { incarnation, counter, ageMs, load, version: values.version, isDoubted };
}

/** Whether our answer to a pushed item should mention this member. */
function isWorthAnswering(ours: Member, theirs: DigestItem): boolean {
  // Mention a suspect that the sender doesn't doubt, so that it probes that member too.
  if (ours.suspectSince !== null && !theirs.isDoubted) return true;
  return ours.counter > theirs.counter || ours.values.version > theirs.version;
}
