// The lease registry's view of the node: how much lease it has left, and which locks it holds.
//
// Both are costly to compute, and a pass over hundreds of clients would ask for them several times
// per client. So the registry freezes the snapshot for the length of a pass. At any other time,
// every read goes to the node.

import {
  type HeldView,
  LEADER_REQUEST,
  type MonotonicMs,
  type NodeView,
  pauseText,
  recentPause,
} from '../../quorum/index.ts';
import type { Clock } from '../driver-interfaces.ts';
import type { RegisteredClient } from './registered-client.ts';

interface Reading {
  readonly nowMs: MonotonicMs;
  readonly bootMs: number;
  readonly leaseLeftMs: number;
}

export class NodeSnapshot {
  readonly #view: () => NodeView;
  readonly #clock: Clock;
  #frozen: Reading | null = null;
  /** Keyed by request number. */
  #frozenSlots: ReadonlyMap<number, HeldView> | null = null;

  constructor(view: () => NodeView, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  /** Always takes a new reading. Passes can nest, and the outer one may have changed the node. */
  freeze(): void {
    this.thaw();
    this.#frozen = this.current();
    const held = this.#view().held(this.#frozen.nowMs, this.#frozen.bootMs);
    this.#frozenSlots = new Map(held.map((slot) => [slot.request, slot]));
  }

  thaw(): void {
    this.#frozen = null;
    this.#frozenSlots = null;
  }

  current(): Reading {
    if (this.#frozen !== null) return this.#frozen;
    const view = this.#view();
    const nowMs = this.#clock.nowMs();
    const bootMs = this.#clock.bootMs();
    return { nowMs, bootMs, leaseLeftMs: view.leaseRemainingMs(nowMs, bootMs) };
  }

  /** Says that the agent has just been paused, or null if it hasn't. */
  pauseReason(): string | null {
    const pause = recentPause(this.#view(), this.#clock.nowMs(), this.#clock.bootMs());
    return pause === null ? null : pauseText('its agent', pause.ms);
  }

  /** The lock slot that this host holds for a client. `--leader` work shares the agent's own. */
  slotOf(client: RegisteredClient): HeldView | null {
    const request = client.scope === 'leader' ? LEADER_REQUEST : client.requestNumber;
    return request === null ? null : this.slotFor(request);
  }

  /** Null if this host doesn't hold the client's lock, or if its scope needs none. */
  tokenOf(client: RegisteredClient): number | null {
    return this.slotOf(client)?.token ?? null;
  }

  slotFor(request: number): HeldView | null {
    if (this.#frozenSlots !== null) return this.#frozenSlots.get(request) ?? null;
    return this.#view().heldFor(request, this.#clock.nowMs(), this.#clock.bootMs());
  }
}
