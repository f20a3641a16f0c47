// What we remember of the members that we have dropped from the list.

import { shortKeyOf } from '../base/pure/hash.ts';
import type { Address } from '../base/pure/ids.ts';
import type { MonotonicMs } from '../base/pure/monotonic.ts';
import type { Member } from './member.ts';
import type { DigestEntry } from './messages.ts';
import { Rotation } from './rotation.ts';

/** How long a suspect stays listed. Until then we keep trying it, so partitions heal. */
export const FORGET_AFTER_MS = 3_600_000;
/** Enough for every host of a large fleet to restart a few times. */
const PROCESSES_MAX = 4096;
/** One answer is enough to reunite two groups, so we don't need to remember everybody. */
const ADDRESSES_MAX = 32;

export class Forgotten {
  /**
   * A gossip-only member has no disk, so it knows no address but those of its seeds. If a partition
   * outlasts the list's memory and the seeds are gone, one side has to keep trying the other.
   */
  readonly addresses = new Rotation<Address>();
  readonly #droppedAt = new Map<number, MonotonicMs>();

  add({ incarnation, info, departed }: Member, hasSuccessor: boolean, now: MonotonicMs): void {
    this.#droppedAt.set(shortKeyOf(incarnation), now);
    const [oldest] = this.#droppedAt.keys();
    if (this.#droppedAt.size > PROCESSES_MAX) this.#droppedAt.delete(oldest!);
    if (hasSuccessor || !info.meta.isGossipOnly || departed === 'left') return;
    this.addresses.add(info.address);
    if (this.addresses.size > ADDRESSES_MAX) this.addresses.delete(this.addresses.next(1)[0]!);
  }

  /**
   * Suppose B is paused while A restarts, and then offers us A's old process. If we took it back,
   * our peers would fetch it before we forget it again, and it could circulate for an hour. So it
   * takes a heartbeat from after we dropped the process, or would have if we had known it.
   */
  isOutdated({ incarnation, ageMs }: DigestEntry, now: MonotonicMs): boolean {
    return now - ageMs < (this.#droppedAt.get(shortKeyOf(incarnation)) ?? now - FORGET_AFTER_MS);
  }
}
