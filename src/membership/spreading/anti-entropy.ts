// Finds out what our member list lacks, by comparing it with our peers' lists (Demers et al.,
// 1987).
//
// Urgent changes are passed from peer to peer as *news* (push-counters.ts), which misses up to
// about one host in twenty. A host that is new, paused or cut off misses all news. So the regular
// gossip message and its answer each carry a checksum of the sender's list.
//
// If a peer's checksum differs from ours, we start a *comparison*. We send that peer one checksum
// per bucket of the list (checksums.ts). For the buckets that differ, it answers with *digests*,
// which list members with their counters and versions. If the digests show us something new, we
// compare with more peers.

import type { Address } from '../../base/pure/ids.ts';
import { type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import type { GossipStep } from '../messages.ts';
import { Backoff } from './backoff.ts';
import { type DigestSender, OTHER_ITEMS_MAX } from './push-counters.ts';

/**
 * The maximum number of digests in one reply. The asker then requests the changes that it lacks,
 * and those must fit in its socket buffer.
 */
const DIGESTS_MAX = 4;
/** How many peers we try, since a comparison may be lost, or the peer may know nothing new. */
const PEERS_TO_TRY = 2;

export class AntiEntropy {
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #digests: DigestSender;
  readonly #random: Random;
  /**
   * Delays comparisons for a difference that persists. The key is our checksum XOR the peer's,
   * which stays the same when both lists get the same change.
   */
  readonly #backoff = new Backoff();
  #lastChecksum = 0;
  /** Whom to compare our list with, in this order. */
  #peersToCompareWith: Address[] = [];
  /** When the pending comparison was scheduled, or NEVER if there is none. */
  dueSince: number = NEVER;

  constructor(self: LocalMember, list: MemberList, digests: DigestSender, random: Random) {
    this.#self = self;
    this.#list = list;
    this.#digests = digests;
    this.#random = random;
  }

  get checksum(): number {
    return this.#list.checksums.byBucket(this.#self).reduce((a, b) => a ^ b) >>> 0;
  }

  /**
   * Schedules a comparison with a live peer whose checksum differs, unless we are backing off or
   * our list is full.
   */
  observeChecksum(peer: Member, checksum: number | null, now: MonotonicMs): void {
    if (checksum === null || !peer.isLive || this.#list.isFull) return;
    const ours = this.checksum;
    // If our checksum has changed by exactly a known difference, we have caught up with a peer, so
    // we reset the backoff for that difference. A flapping host causes the same difference again
    // and again, and each repair would otherwise be slower than the last.
    this.#backoff.reset(ours ^ this.#lastChecksum);
    this.#lastChecksum = ours;
    const difference = checksum ^ ours;
    if (difference === 0 || !this.#backoff.tryAttempt(difference, now)) return;
    this.scheduleComparisons(now);
    this.#peersToCompareWith[0] = peer.info.address;
  }

  /** Schedules comparisons with random peers. Call this when our list turns out to be behind. */
  scheduleComparisons(now: MonotonicMs): void {
    this.#peersToCompareWith = this.#digests.randomAddresses(PEERS_TO_TRY);
    this.dueSince = Math.min(this.dueSince, now);
  }

  /** Sends our checksums to the next scheduled peer. */
  sendNextComparison(step: GossipStep): void {
    const checksums = [...this.#list.checksums.byBucket(this.#self)];
    step.send(this.#peersToCompareWith.splice(0, 1), { kind: 'compare', checksums });
    this.dueSince = this.#peersToCompareWith.length > 0 ? step.now : NEVER;
  }

  /**
   * Answers a comparison with digests of the buckets that differ. Those buckets may not all fit in
   * the reply, so we start at a random one. With a fixed start, buckets that never agree could fill
   * every reply.
   */
  answerComparison(to: Address, theirs: readonly number[], step: GossipStep): void {
    const ours = this.#list.checksums.byBucket(this.#self);
    if (ours.every((checksum, bucket) => checksum === theirs[bucket])) return;
    const firstBucket = this.#random.below(ours.length);
    const members: Member[] = [];
    for (let i = 0; i < ours.length && members.length < DIGESTS_MAX * OTHER_ITEMS_MAX; i++) {
      const bucket = (firstBucket + i) % ours.length;
      if (ours[bucket] !== theirs[bucket]) members.push(...this.#list.inBucket(bucket));
    }
    // Send at least one digest. Each includes our own item, which may be the only difference.
    for (let i = 0; i < DIGESTS_MAX && (i === 0 || members.length > 0); i++) {
      this.#digests.sendNewsAbout([to], members.splice(0, OTHER_ITEMS_MAX), step);
    }
  }
}
