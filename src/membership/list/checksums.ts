// Checksums of the member list, with which two agents find out where their lists differ
// (anti-entropy.ts). Members are hashed into *buckets*, and each bucket has one checksum.
//
// A checksum covers the live members and the versions of their values, such as tags. It omits
// heartbeat counters, which never stop changing. It also omits suspect and departed members,
// because a new agent never learns of them.

import { type Incarnation, mix32 } from '../../base/pure/hash.ts';
import { LIST_LIMITS } from '../messages.ts';
import type { LocalMember } from './local-member.ts';
import type { Member } from './member.ts';

export class Checksums {
  /** For each bucket, the XOR of its members' checksums, so that a change takes constant time. */
  readonly #bucketChecksums = new Uint32Array(LIST_LIMITS.buckets);

  /** Replaces the member's share of its bucket's checksum. */
  update(member: Member, isLive: boolean): void {
    const checksum = isLive ? checksumOf(member.incarnation, member.values.version) : 0;
    this.#bucketChecksums[bucketOf(member.incarnation)]! ^= member.checksum ^ checksum;
    member.checksum = checksum;
  }

  /**
   * Returns each bucket's checksum. Our list doesn't contain this process, but our peers' lists do,
   * so we add it to make the checksums comparable.
   */
  byBucket({ incarnation, values }: LocalMember): Uint32Array {
    const checksums = this.#bucketChecksums.slice();
    checksums[bucketOf(incarnation)]! ^= checksumOf(incarnation, values.version);
    return checksums;
  }
}

export function bucketOf({ hi }: Incarnation): number {
  return hi % LIST_LIMITS.buckets;
}

/** Hashes a process together with a version of its values. */
export function checksumOf({ lo }: Incarnation, version: number): number {
  return mix32(lo ^ mix32(version));
}
