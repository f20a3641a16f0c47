// When and how this agent stops its services (R3, R4): its lease has ended. First the state
// changes, then all commands are stopped, and the `fenced` hooks run. lifecycle.ts asks for the next session only when all commands are dead.

import type { Timings } from '../../base/pure/timings.ts';
import { nameOf } from '../cluster-state-types.ts';
import { instant } from '../lease/index.ts';
import type { LocalNode } from '../local-node.ts';
import type { Step } from '../step.ts';
import type { FenceReason } from '../view.ts';
import type { ClusterComponents } from './components.ts';

export class Fence {
  /** The commands of this session are being stopped, and are not confirmed dead. The next one can open in the meantime. */
  dyingSession: number | null = null;
  readonly #self: LocalNode;
  readonly #lifecycle: { readonly components: ClusterComponents | null };
  /** The message of a fence whose event has not been emitted. */
  #pendingMessage: string | null = null;

  constructor(self: LocalNode, lifecycle: { readonly components: ClusterComponents | null }) {
    this.#self = self;
    this.#lifecycle = lifecycle;
  }

  /** R3: checks the lease. Called before any packet or timer is handled. */
  check(remainingMs: number, step: Step): void {
    if (this.#self.state.isQuorate && remainingMs <= 0)
      this.begin(
        'lease-lapsed',
        'a majority of the voters has not acknowledged this agent in time',
        step,
      );
  }

  begin(reason: FenceReason, message: string, step: Step): void {
    const { state } = this.#self;
    const { components } = this.#lifecycle;
    if (!state.isQuorate || components === null) return;
    const { heartbeats, members, replica, timings } = components;
    const present = instant(step.now, step.bootMs);
    const evidence = replica.voterIds.map((id) => ({
      voter: nameOf(replica.clusterState, id),
      ackAgeMs: heartbeats.lease.ackAgeMs(id, present),
    }));
    state.beginFence(reason, message, evidence, step.now);
    heartbeats.stopSending();
    members.listenFrom(step.now);
    this.stopCommands(timings, step);
    this.#pendingMessage = message;
    // The reason is on disk before the hooks run. If the disk has failed, lifecycle.ts runs them immediately.
    if (reason !== 'storage') step.persist((later) => this.emitEvent(later));
  }

  stopCommands({ stopMs }: Timings, step: Step): void {
    this.dyingSession = this.#self.sessionNumber;
    step.do({ kind: 'stop-workloads', sessionNumber: this.dyingSession, deadMs: stopMs });
  }

  /** Emits the event that starts the hooks, once. */
  emitEvent(step: Step): void {
    const { info, sessionNumber } = this.#self;
    if (this.#pendingMessage === null) return;
    step.emit({ type: 'fenced', member: info.name, sessionNumber, reason: this.#pendingMessage });
    this.#pendingMessage = null;
  }
}
