// Finds out what our list lacks, whatever the reason (Demers et al., 1987).
//
// Each piece of news misses about one host in twenty, and a host that is new, paused or cut off
// misses all of it. So each round's push and its answer carry a checksum of the list. If ours
// differs, we send that peer one checksum per bucket, and it answers with ordinary digests of the
// buckets that differ. While those teach us something, we go on with other peers.

import type { Address } from '../../base/pure/ids.ts';
import { type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import type { GossipStep } from '../messages.ts';
import { Backoff } from './backoff.ts';
import { type Digests, OTHERS_MAX } from './push-counters.ts';

/** Each digest leads to a burst of deltas, and together they must fit in the asker's socket. */
const DIGESTS_MAX = 4;
/** A comparison may be lost, or go to a peer that knows no more than we do. */
const TRIES = 2;

export class AntiEntropy {
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #digests: Digests;
  readonly #random: Random;
  /** By the XOR of the two checksums, which stays the same when both lists get the same news. */
  readonly #backoff = new Backoff();
  #lastChecksum = 0;
  /** Whom to compare our list with, in this order. */
  #peers: Address[] = [];
  /** Since when we have meant to compare. */
  dueSince: number = NEVER;

  constructor(self: LocalMember, list: MemberList, digests: Digests, random: Random) {
    this.#self = self;
    this.#list = list;
    this.#digests = digests;
    this.#random = random;
  }

  get checksum(): number {
    return this.#list.checksums.byBucket(this.#self).reduce((a, b) => a ^ b) >>> 0;
  }

  observeChecksum(peer: Member, checksum: number | null, now: MonotonicMs): void {
    if (checksum === null || !peer.isLive || this.#list.isFull) return;
    const ours = this.checksum;
    // Only back off from differences that comparing doesn't resolve. If our checksum has changed by
    // exactly such a difference, it was resolved. A flapping host causes the same one every time.
    this.#backoff.reset(ours ^ this.#lastChecksum);
    this.#lastChecksum = ours;
    const difference = checksum ^ ours;
    if (difference === 0 || !this.#backoff.allows(difference, now)) return;
    this.keepComparing(now);
    this.#peers[0] = peer.info.address;
  }

  /** We have turned out to be behind, so we may lack more. */
  keepComparing(now: MonotonicMs): void {
    this.#peers = this.#digests.randomAddresses(TRIES);
    this.dueSince = Math.min(this.dueSince, now);
  }

  compare(step: GossipStep): void {
    const checksums = [...this.#list.checksums.byBucket(this.#self)];
    step.send(this.#peers.splice(0, 1), { kind: 'compare', checksums });
    this.dueSince = this.#peers.length > 0 ? step.now : NEVER;
  }

  /** We start at a random bucket, so that differences that last can't hide the others. */
  serve(to: Address, theirs: readonly number[], step: GossipStep): void {
    const ours = this.#list.checksums.byBucket(this.#self);
    if (ours.every((checksum, bucket) => checksum === theirs[bucket])) return;
    const first = this.#random.below(ours.length);
    const members: Member[] = [];
    for (let i = 0; i < ours.length && members.length < DIGESTS_MAX * OTHERS_MAX; i++) {
      const bucket = (first + i) % ours.length;
      if (ours[bucket] !== theirs[bucket]) members.push(...this.#list.inBucket(bucket));
    }
    // Even a digest without members has our own entry.
    for (let i = 0; i < DIGESTS_MAX && (i === 0 || members.length > 0); i++) {
      this.#digests.report([to], members.splice(0, OTHERS_MAX), step);
    }
  }
}
