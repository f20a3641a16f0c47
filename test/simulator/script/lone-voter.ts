// Runs one voter's Paxos acceptor (src/quorum/vote/acceptor.ts) on a fake disk, without the rest of
// the agent. The test delivers each message, and decides when a write completes and when the
// process crashes.

import { PROFILES } from '../../../src/base/pure/timings.ts';
import { DiskWrites } from '../../../src/quorum/disk-writes.ts';
import {
  type Accept,
  type Accepted,
  type AcceptorState,
  asMonotonic,
  type ClusterState,
  type MonotonicMs,
  type Nack,
  type NodeId,
  Outbox,
  type Prepare,
  type Promised,
  type Timings,
} from '../../../src/quorum/index.ts';
import type { LocalNode } from '../../../src/quorum/local-node.ts';
import { IoState, Step } from '../../../src/quorum/step.ts';
import { Acceptor } from '../../../src/quorum/vote/index.ts';

export type Answer = Promised | Accepted | Nack;

export class LoneVoter {
  readonly id: NodeId;
  readonly clusterState: ClusterState;
  acceptor: Acceptor;
  #disk: AcceptorState | null = null;
  #writes = new DiskWrites(1);
  /** The disk write that has begun but not completed, if any. */
  #pendingWrite: { readonly ticket: number; readonly state: AcceptorState } | null = null;
  readonly #timings: Timings;

  constructor(
    id: NodeId,
    clusterState: ClusterState,
    now: MonotonicMs = asMonotonic(0),
    timings: Timings = PROFILES.lan,
  ) {
    this.id = id;
    this.clusterState = clusterState;
    this.#timings = timings;
    this.acceptor = this.#startAcceptor(now);
  }

  /** The acceptor state that would survive a crash, or null if nothing has been written. */
  get disk(): AcceptorState | null {
    return this.#disk;
  }

  get isWriting(): boolean {
    return this.#pendingWrite !== null;
  }

  /**
   * Hands the acceptor a Paxos message. A refusal (`Nack`) reaches `answer` at once. A promise or
   * an acceptance has to be on disk first, so the test must call `finishWrite` to get it.
   */
  receive(
    message: Prepare | Accept,
    answer: (message: Answer) => void,
    now: MonotonicMs = asMonotonic(0),
  ): void {
    const step = this.#newStep(now);
    if (message.kind === 'prepare') this.acceptor.prepare(message, answer, step);
    else this.acceptor.accept(message, answer, step);
    this.#beginWrite();
  }

  /**
   * Completes the pending write, if there is one. If `isStored` is false, the disk reports success
   * but loses the state, as if it ignored flushes.
   */
  finishWrite(now: MonotonicMs = asMonotonic(0), isStored = true): void {
    const write = this.#pendingWrite;
    if (write === null) return;
    if (isStored) this.#disk = write.state;
    this.#pendingWrite = null;
    this.#writes.onPersisted(write.ticket, this.#newStep(now));
    this.#beginWrite();
  }

  /**
   * Kills the process and restarts it from its disk. Pass `disk` to restart from other contents.
   */
  crash(now: MonotonicMs = asMonotonic(0), disk = this.#disk): void {
    this.#disk = disk;
    this.#pendingWrite = null;
    this.#writes = new DiskWrites(1);
    this.acceptor = this.#startAcceptor(now);
  }

  #beginWrite(): void {
    const write = this.#writes.startNextWrite();
    if (write !== null) {
      this.#pendingWrite = { ticket: write.ticket, state: this.acceptor.acceptorState };
    }
  }

  /**
   * Creates an acceptor from the state on disk. Stubs tell it that it may vote, and that the voters
   * and the failover delay last changed long ago.
   */
  #startAcceptor(now: MonotonicMs): Acceptor {
    const { clusterState } = this;
    const replica = {
      clusterState,
      newest: clusterState,
      isVoter: true,
      epochSince: asMonotonic(-1e9),
      failoverDelaySince: asMonotonic(-1e9),
      hasDiverged: false,
      understands: () => true,
    };
    const session = clusterState.sessions.find(({ id }) => id === this.id) ?? null;
    const acceptor = new Acceptor(
      this.#disk,
      {
        self: { session, isHeardByMajority: true, isStandingDown: false },
        replica,
        diskWrites: this.#writes,
        timings: this.#timings,
      },
      now,
    );
    acceptor.startVoting();
    return acceptor;
  }

  #newStep(now: MonotonicMs): Step {
    // The acceptor sends no packets itself, so an empty object can stand in for the local node.
    return new Step(now, now, new Outbox(), {} as LocalNode, new IoState(this.#writes));
  }
}
