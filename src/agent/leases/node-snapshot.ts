// Tells the lease registry how much lease this host has left, and which locks it holds. The answers
// come from the *node*, the protocol's state machine.
//
// They are costly to compute, and a loop over hundreds of clients needs them several times per
// client. So the registry *freezes* the snapshot during such a loop, which caches the answers. At
// any other time, every read goes to the node.

import {
  type HeldLockView,
  LEADER_REQUEST,
  type MonotonicMs,
  type NodeView,
  pauseText,
  recentPause,
} from '../../quorum/index.ts';
import type { Clock } from '../driver-interfaces.ts';
import type { RegisteredClient } from './registered-client.ts';

interface LeaseReading {
  readonly nowMs: MonotonicMs;
  readonly bootMs: number;
  readonly leaseLeftMs: number;
}

export class NodeSnapshot {
  readonly #view: () => NodeView;
  readonly #clock: Clock;
  #frozenReading: LeaseReading | null = null;
  /** The lock slots that this host held when we froze, by request number. Null unless frozen. */
  #frozenSlots: ReadonlyMap<number, HeldLockView> | null = null;

  constructor(view: () => NodeView, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  /**
   * Caches the node's lease and locks until `thaw`. One loop over the clients can start another,
   * after it has changed the node. So we replace any earlier cache, which may be stale.
   */
  freeze(): void {
    this.thaw();
    this.#frozenReading = this.readLease();
    const held = this.#view().held(this.#frozenReading.nowMs, this.#frozenReading.bootMs);
    this.#frozenSlots = new Map(held.map((slot) => [slot.request, slot]));
  }

  thaw(): void {
    this.#frozenReading = null;
    this.#frozenSlots = null;
  }

  /** Returns the time and what is left of the lease, from the cache if we are frozen. */
  readLease(): LeaseReading {
    if (this.#frozenReading !== null) return this.#frozenReading;
    const view = this.#view();
    const nowMs = this.#clock.nowMs();
    const bootMs = this.#clock.bootMs();
    return { nowMs, bootMs, leaseLeftMs: view.leaseRemainingMs(nowMs, bootMs) };
  }

  /**
   * Says for how long the agent's process was paused, or returns null if it wasn't paused recently.
   */
  pauseReason(): string | null {
    const pause = recentPause(this.#view(), this.#clock.nowMs(), this.#clock.bootMs());
    return pause === null ? null : pauseText('its agent', pause.ms);
  }

  /**
   * Returns the slot that this host holds for a client, or null. A lock has one *slot* for each
   * holder that it allows. Work under `--leader` uses the agent's own slot of the leader lock.
   */
  slotOf(client: RegisteredClient): HeldLockView | null {
    const requestNumber = client.scope === 'leader' ? LEADER_REQUEST : client.requestNumber;
    return requestNumber === null ? null : this.slotForRequest(requestNumber);
  }

  /**
   * Returns the fencing token of the client's lock. Returns null if this host doesn't hold that
   * lock, or if the client's scope needs no lock.
   */
  tokenOf(client: RegisteredClient): number | null {
    return this.slotOf(client)?.token ?? null;
  }

  /** Returns the lock slot that this host holds for the request with this number, or null. */
  slotForRequest(requestNumber: number): HeldLockView | null {
    if (this.#frozenSlots !== null) return this.#frozenSlots.get(requestNumber) ?? null;
    return this.#view().heldFor(requestNumber, this.#clock.nowMs(), this.#clock.bootMs());
  }
}
