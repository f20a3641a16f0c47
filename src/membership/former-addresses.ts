// The addresses of gossip-only members that we have dropped from the list.
//
// Such a member has no disk, so it knows no address but those of its seeds. Suppose a partition
// outlasts the list's memory, and the seeds are gone. Unless one side keeps trying the other, the
// two would never meet again.

import type { Address } from '../base/pure/ids.ts';
import type { Member } from './member.ts';
import { Rotation } from './rotation.ts';

/** One answer is enough to reunite two groups, so we don't need to remember everybody. */
const ADDRESSES_MAX = 32;

export class FormerAddresses {
  readonly #addresses = new Rotation<Address>();

  get size(): number {
    return this.#addresses.size;
  }

  /** Call this when a member is dropped from the list. */
  remember({ info, departed }: Member): void {
    if (!info.meta.isGossipOnly || departed === 'left') return;
    this.#addresses.add(info.address);
    if (this.size > ADDRESSES_MAX) this.#addresses.delete(this.next()!);
  }

  /** Somebody is at this address again. */
  forget(address: Address): void {
    this.#addresses.delete(address);
  }

  /** Returns each address in turn. */
  next(): Address | undefined {
    return this.#addresses.next(1)[0];
  }
}
