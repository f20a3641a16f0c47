// The lease registry's view of the node: how much lease it has left, and which locks it holds.
//
// Both are costly to compute, and a pass over hundreds of clients would ask for them several times
// per client. So the registry freezes the snapshot for the length of a pass. At any other time,
// every read goes to the node.

import {
  type HeldView,
  LEADER_REQUEST,
  type LockView,
  type MonotonicMs,
  type NodeView,
} from '../../quorum/index.ts';
import type { Clock } from '../ports.ts';
import type { RegisteredClient } from './registered-client.ts';

interface Reading {
  readonly nowMs: MonotonicMs;
  readonly bootMs: number;
  readonly leaseMs: number;
  readonly held: readonly HeldView[];
}

export class NodeSnapshot {
  readonly #view: () => NodeView;
  readonly #clock: Clock;
  #frozen: Reading | null = null;
  #frozenLocks: readonly LockView[] | null = null;

  constructor(view: () => NodeView, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  /** Always takes a new reading. Passes can nest, and the outer one may have changed the node. */
  freeze(): void {
    this.thaw();
    this.#frozen = this.current();
  }

  thaw(): void {
    this.#frozen = null;
    this.#frozenLocks = null;
  }

  current(): Reading {
    if (this.#frozen !== null) return this.#frozen;
    const view = this.#view();
    const nowMs = this.#clock.nowMs();
    const bootMs = this.#clock.bootMs();
    return {
      nowMs,
      bootMs,
      leaseMs: view.leaseRemainingMs(nowMs, bootMs),
      held: view.held(nowMs, bootMs),
    };
  }

  /** All the locks in the cluster. Most passes don't need them, so they are read on demand. */
  locks(): readonly LockView[] {
    const locks = this.#frozenLocks ?? this.#view().locks(this.current().nowMs);
    if (this.#frozen !== null) this.#frozenLocks = locks;
    return locks;
  }

  /** The lock slot that this host holds for a client. `--leader` work shares the agent's own. */
  slotOf(client: RegisteredClient): HeldView | null {
    const request = client.scope === 'leader' ? LEADER_REQUEST : client.request;
    if (request === null) return null;
    return this.current().held.find((slot) => slot.request === request) ?? null;
  }
}
