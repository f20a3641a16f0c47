// Sums up which processes a list shows as live, and with which version of their values. Counters
// are left out, since they never stop changing. So are suspect and departed members, because a new
// agent never learns of them.

import { type Incarnation, mix32 } from '../../base/pure/hash.ts';
import { LIST_LIMITS } from '../messages.ts';
import type { LocalMember } from './local-member.ts';
import type { Member } from './member.ts';

export class Checksums {
  /** For each bucket, the XOR of its members' checksums, so that a change takes constant time. */
  readonly #sums = new Uint32Array(LIST_LIMITS.buckets);

  update(member: Member, isLive: boolean): void {
    const checksum = isLive ? checksumOf(member.incarnation, member.values.version) : 0;
    this.#sums[bucketOf(member.incarnation)]! ^= member.checksum ^ checksum;
    member.checksum = checksum;
  }

  /** Our peers list us too, so we have to count ourselves. */
  byBucket({ incarnation, values }: LocalMember): Uint32Array {
    const sums = this.#sums.slice();
    sums[bucketOf(incarnation)]! ^= checksumOf(incarnation, values.version);
    return sums;
  }
}

export function bucketOf({ hi }: Incarnation): number {
  return hi % LIST_LIMITS.buckets;
}

export function checksumOf({ lo }: Incarnation, version: number): number {
  return mix32(lo ^ mix32(version));
}
