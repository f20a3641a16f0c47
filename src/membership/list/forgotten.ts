// What we remember of the members that we have dropped from the list.

import { shortKeyOf } from '../../base/pure/hash.ts';
import type { Address } from '../../base/pure/ids.ts';
import { COUNTER_TICK_MS } from '../../base/pure/monotonic.ts';
import { Rotation } from '../../base/pure/rotation.ts';
import type { DigestEntry } from '../messages.ts';
import type { Member } from './member.ts';

/** How long after its last heartbeat we keep a member that isn't live. */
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
  /** The counter that each process would have had when we gave up on it. */
  readonly #counters = new Map<number, number>();

  add({ incarnation, counter, sentAtByAge, suspectSince }: Member): void {
    const silentMs = Math.max(0, (suspectSince ?? sentAtByAge) - sentAtByAge);
    this.#counters.set(shortKeyOf(incarnation), counter + silentMs / COUNTER_TICK_MS);
    const [oldest] = this.#counters.keys();
    if (this.#counters.size > PROCESSES_MAX) this.#counters.delete(oldest!);
  }

  keepTrying({ info, departed }: Member): void {
    if (!info.meta.isGossipOnly || departed === 'left') return;
    this.addresses.add(info.address);
    if (this.addresses.size > ADDRESSES_MAX) this.addresses.delete(this.addresses.next(1)[0]!);
  }

  /**
   * Suppose B is paused while A restarts, and then offers us A's old process. If we took it back,
   * our peers would fetch it before we forget it again, and it could circulate for an hour. The
   * age alone won't tell, because B also finds A's last packets in its socket when it wakes.
   */
  isOutdated({ incarnation, counter, ageMs }: DigestEntry): boolean {
    const lastCounter = this.#counters.get(shortKeyOf(incarnation)) ?? -1;
    return counter <= lastCounter || ageMs > FORGET_AFTER_MS;
  }
}
