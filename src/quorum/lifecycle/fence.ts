// Stops this host's work when its lease runs out (R3 and R4 in RULES.md).
//
// Suppose host A runs a database and is cut off. B and C can't tell that from a crash, so after a
// timeout they start the database on B. Nobody can reach A to tell it to stop. Unless A stops by
// itself, and in time, two databases write to the same data.
//
// The order matters. First the agent stops being quorate, so that it tells no more clients that
// they hold a lock. Then the agent stops its heartbeats, and has all workloads killed within
// `stopMs`. Neither step waits for the disk, because a hung disk may be the very problem. The
// `fenced` event, which starts the user's hooks, normally waits until the reason for the fence is
// on disk.
//
// A fence is never called off, even if the network heals a moment later. It ends our *session*,
// which is our right to run workloads. lifecycle.ts asks for a new session once the workloads are
// dead.

import { assert } from '../../base/pure/assert.ts';
import type { Timings } from '../../base/pure/timings.ts';
import { nameOf } from '../cluster-state-types.ts';
import type { Lateness } from '../lateness.ts';
import { instant } from '../lease/index.ts';
import type { LocalNode } from '../local-node.ts';
import type { Step } from '../step.ts';
import type { FenceReason } from '../view-types.ts';
import type { CurrentCluster } from './components.ts';

export class Fence {
  /** The session whose workloads we have ordered to stop. Null once they're confirmed dead. */
  dyingSession: number | null = null;
  readonly #self: LocalNode;
  readonly #cluster: Readonly<CurrentCluster>;
  readonly #lateness: Lateness;
  /**
   * The session that the last fence ended. On a slow disk, we may already have the next one when
   * we emit that fence's events.
   */
  #fencedSession = 0;
  /** The reason to put in the `fenced` event, or null if no such event is pending. */
  #pendingFencedReason: string | null = null;
  /** Whether the `fence-done` event is waiting for `fenced` to be emitted first. */
  #isDonePending = false;
  /**
   * Whether we lost the lease because we are leaving, and asked the voters to end our session
   * (departure.ts). In that case our work has already stopped. We emit neither `fenced` nor
   * `fence-done`, because their hooks would page somebody for a planned change.
   */
  #isPlannedLeave = false;

  constructor(self: LocalNode, cluster: Readonly<CurrentCluster>, lateness: Lateness) {
    this.#self = self;
    this.#cluster = cluster;
    this.#lateness = lateness;
  }

  /** Fences if the lease has run out (R3). This runs before any packet or timer is handled. */
  checkLease(remainingMs: number, step: Step): void {
    if (!this.#self.state.isQuorate || remainingMs > 0) return;
    if (this.#lateness.explainsExpiry(remainingMs, step.now)) return this.beginAfterPause(step);
    const message = 'a majority of the voters did not acknowledge this agent in time';
    this.begin('lease-lapsed', message, step);
  }

  /** Fences, and gives as the reason that this process was frozen or suspended (lateness.ts). */
  beginAfterPause(step: Step): void {
    if (this.#self.state.isQuorate) this.begin('lease-lapsed', this.#lateness.blamePause(), step);
  }

  /**
   * Fences: gives up the lease, and orders all workloads to stop. Does nothing unless the agent is
   * quorate.
   */
  begin(reason: FenceReason, message: string, step: Step): void {
    const { state } = this.#self;
    const { components } = this.#cluster;
    if (!state.isQuorate) return;
    assert(components !== null, 'only a member of a cluster can be quorate');

    const { heartbeats, members, replica, timings } = components;
    const now = instant(step.now, step.bootMs);
    const evidence = replica.voterIds.map((id) => ({
      voter: nameOf(replica.clusterState, id),
      ackAgeMs: heartbeats.ackAgeMs(id, now),
    }));

    state.beginFence(reason, message, evidence, step.now);
    heartbeats.stopSending();
    members.restartSilenceTimers(step.now);
    this.stopWorkloads(timings, step);

    this.#isPlannedLeave = state.departure?.plan.kind === 'left' && this.#self.session === null;
    if (this.#isPlannedLeave) return members.emitOwnEnd('left', step);
    this.#fencedSession = this.#self.sessionNumber;
    this.#pendingFencedReason = message;
    // If the disk has failed, we can't store the reason, so lifecycle.ts emits `fenced` at once.
    if (reason !== 'storage') step.persist((later) => this.emitFenced(later));
  }

  /** Orders agent/driver.ts to stop our session's workloads, for a fence, a stop or a leave. */
  stopWorkloads({ stopMs }: Timings, step: Step): void {
    this.dyingSession = this.#self.sessionNumber;
    step.addEffect({ kind: 'stop-workloads', sessionNumber: this.dyingSession, stopMs });
  }

  /** Emits `fenced`, which starts the hooks, at most once per fence. */
  emitFenced(step: Step): void {
    if (this.#pendingFencedReason === null) return;
    step.emit({
      type: 'fenced',
      member: this.#self.info.name,
      sessionNumber: this.#fencedSession,
      reason: this.#pendingFencedReason,
    });
    this.#pendingFencedReason = null;
    if (this.#isDonePending) this.emitFenceDone(step);
  }

  /**
   * Emits `fence-done`. If `fenced` is still waiting for the disk, `fence-done` follows it later.
   */
  emitFenceDone(step: Step): void {
    if (this.#isPlannedLeave) return;
    if (this.#pendingFencedReason !== null) {
      this.#isDonePending = true;
      return;
    }
    this.#isDonePending = false;
    step.emit({
      type: 'fence-done',
      member: this.#self.info.name,
      sessionNumber: this.#fencedSession,
      reason: 'everything that ran under the lease has ended',
    });
  }
}
