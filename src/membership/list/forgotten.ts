// What we remember of the members that we have dropped from the list: their counters, so that we
// don't add them again by mistake, and a few addresses, in case they come back.

import { shortKeyOf } from '../../base/pure/hash.ts';
import type { Address } from '../../base/pure/ids.ts';
import { COUNTER_TICK_MS } from '../../base/pure/monotonic.ts';
import { Rotation } from '../../base/pure/rotation.ts';
import type { DigestItem } from '../messages.ts';
import type { Member } from './member.ts';

/** How long after its last heartbeat we normally keep a member that isn't live. */
export const FORGET_AFTER_MS = 3_600_000;
/** How many counters we keep: enough for every host of a large fleet to restart a few times. */
const COUNTERS_MAX = 4096;
/** How many addresses we keep. One answer reunites two groups, so a few will do. */
const ADDRESSES_MAX = 32;

export class ForgottenMembers {
  /**
   * Addresses of forgotten gossip-only members (which never have a lease). We keep trying these.
   * Such a member stores nothing on disk, so it only knows its seeds (`--join`). Suppose the seeds
   * are gone, and a partition lasts until both sides have forgotten each other. Only these
   * addresses can reunite them.
   */
  readonly addresses = new Rotation<Address>();
  /**
   * For each process, the counter that it would have reached when we suspected it, or its last
   * counter if it wasn't suspect.
   */
  readonly #counters = new Map<number, number>();

  add({ incarnation, counter, sentAtByAge, suspectSince }: Member): void {
    const silentMs = Math.max(0, (suspectSince ?? sentAtByAge) - sentAtByAge);
    this.#counters.set(shortKeyOf(incarnation), counter + silentMs / COUNTER_TICK_MS);
    const [oldest] = this.#counters.keys();
    if (this.#counters.size > COUNTERS_MAX) this.#counters.delete(oldest!);
  }

  /** Adds a gossip-only member to `addresses`, unless it has left. */
  rememberAddress({ info, departed }: Member): void {
    if (!info.meta.isGossipOnly || departed === 'left') return;
    this.addresses.add(info.address);
    if (this.addresses.size > ADDRESSES_MAX) this.addresses.delete(this.addresses.next(1)[0]!);
  }

  /**
   * Whether a gossiped heartbeat is too old to put its member back on our list.
   *
   * Suppose B is paused while A restarts and we forget A's old process. B then wakes, and gossips
   * that process to us. If we listed it again, it could circulate for an hour. The reported age may
   * look fresh, because B finds A's last packets in its socket when it wakes. So we check the
   * counter too.
   */
  isOutdated({ incarnation, counter, ageMs }: DigestItem): boolean {
    const lastCounter = this.#counters.get(shortKeyOf(incarnation)) ?? -1;
    return counter <= lastCounter || ageMs > FORGET_AFTER_MS;
  }
}
