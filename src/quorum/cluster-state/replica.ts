// This agent's copy of the cluster state (R5 in RULES.md). It advances by single decided changes
// (*deltas*), or by a whole *snapshot* if it is too far behind. To *adopt* a version is to start
// using it.
//
// Most changes are adopted at once and written later. A majority already has them on disk, so a
// failover needn't wait for our disk too. But we write a snapshot before adopting it, and likewise
// a change of the voters, the encryption key or the timing profile. Otherwise a voter could, for
// example, acknowledge heartbeats under a new set of voters, crash, and come back voting in the old
// set.

import { assert } from '../../base/pure/assert.ts';
import { hashOfData } from '../../base/pure/hash.ts';
import type { NodeId } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import {
  type Change,
  type ClusterState,
  type EntryChange,
  featureLevelOf,
  isVoter,
  majorityOf,
} from '../cluster-state-types.ts';
import type { LocalNode } from '../local-node.ts';
import { type Deltas, LIMITS } from '../message.ts';
import type { NodeOptions } from '../options.ts';
import type { Step } from '../step.ts';
import { applyChange } from './change-rules.ts';

/** One set of voters. Each change of the voters begins a new epoch (R7). */
export interface Epoch {
  readonly epoch: number;
  readonly voters: readonly NodeId[];
  /** The size of a majority. */
  readonly needed: number;
}

/**
 * A cluster state that we have just started to use. It may not be on our disk yet.
 *
 * Take care when you compare it with `before`. If we have skipped versions, something that looks
 * the same in both may have been changed and changed back. Only a number that never goes back, such
 * as the epoch or a token, proves that nothing has happened (R15).
 */
export interface Adoption {
  readonly clusterState: ClusterState;
  /** The cluster state that we used until now, or null if we had none. */
  readonly before: ClusterState | null;
  /** Whether `before` isn't the version just before this one, as is usual after a snapshot. */
  readonly hasSkipped: boolean;
  /** This agent proposed the change. */
  readonly isOwn: boolean;
}

export class Replica {
  /** When we entered the current epoch, or else when this process started (R7). */
  epochSince: MonotonicMs;
  /** When we adopted the current failover delay, or else when this process started (R13). */
  failoverDelaySince: MonotonicMs;
  /**
   * Whether our copy differs from the one that a majority of the voters has for the same version
   * (replicator.ts). We don't vote until our copy has been replaced.
   */
  hasDiverged = false;
  /** The versions adopted while handling the current input. Other components are told afterward. */
  readonly adoptions: Adoption[] = [];
  readonly #self: LocalNode;
  /**
   * The cluster state that we will use once it is on disk, or null if there is none.
   *
   * Invariants: `clusterState.version <= #beingWritten.version`, and neither goes down while this
   * process runs. A restart can take `clusterState` back, but never to another epoch, key or
   * profile, because we only adopt those once they are on disk.
   */
  #beingWritten: ClusterState | null = null;
  /** Whether we have deferred writing a change since the last call of `flushDeferredWrite`. */
  #hasDeferredWrite = false;
  /**
   * The current epoch, then the previous one if its acknowledgements still count.
   *
   * Invariant: the first is `clusterState.epoch`, and any second is exactly one less.
   */
  #epochs: readonly Epoch[];
  /** The most recent changes by version, up to `deltasMax`, for members that have missed them. */
  readonly #deltas = new Map<number, Change>();

  constructor(
    { clusterState }: Pick<NodeOptions, 'clusterState'>,
    self: LocalNode,
    now: MonotonicMs,
  ) {
    this.#self = self;
    self.clusterState = clusterState;
    this.epochSince = now;
    this.failoverDelaySince = now;
    this.#epochs = clusterState === null ? [] : [epochOf(clusterState)];
  }

  get clusterState(): ClusterState | null {
    return this.#self.clusterState;
  }

  /** The newest cluster state, including one that is still being written. */
  get newest(): ClusterState | null {
    return this.#beingWritten ?? this.#self.clusterState;
  }

  /** The version of the cluster state that we act on, or 0 if we have none. */
  get version(): number {
    return this.#self.stateVersion;
  }

  /**
   * The hash of our cluster state, or 0 if we have none. Agents at one version should agree on it.
   */
  get hash(): number {
    return this.clusterState === null ? 0 : hashOfData(this.clusterState);
  }

  get isVoter(): boolean {
    return isVoter(this.#self.clusterState, this.#self.id);
  }

  get voterIds(): readonly NodeId[] {
    return this.#epochs[0]?.voters ?? [];
  }

  /**
   * The epochs whose acknowledgements count toward our lease: the current one, then the previous
   * one. An epoch that we are still writing already counts as current, because the voters'
   * acknowledgements already name it. We needn't wait for our disk here, since no packet that we
   * send depends on this list (R5).
   */
  get epochs(): readonly Epoch[] {
    const next = this.#beingWritten;
    const [current] = this.#epochs;
    return next !== null && next.epoch - 1 === current?.epoch
      ? [epochOf(next), current]
      : this.#epochs;
  }

  /**
   * Whether this release supports the *feature level* in these entries, which says what kinds of
   * data the cluster may use. If not, we must not use the cluster state or change that contains the
   * entries (R10).
   */
  understands(entries: readonly Pick<EntryChange, 'namespace' | 'name' | 'value'>[]): boolean {
    return featureLevelOf(entries) <= this.#self.info.meta.featureLevel;
  }

  applyOwnDecision(version: number, change: Change, step: Step): void {
    this.#applyDecided(version, change, true, step);
  }

  /** Applies a peer's decided changes, skipping any that isn't the next version we need. */
  receiveDeltas({ base, changes }: Deltas, step: Step): void {
    for (const [i, change] of changes.entries()) {
      this.#applyDecided(base + 1 + i, change, false, step);
    }
  }

  /** Adopts a whole cluster state from a peer, if it should replace ours and we understand it. */
  receiveSnapshot(clusterState: ClusterState | null, step: Step): void {
    if (clusterState === null || !this.#shouldReplace(clusterState, this.newest)) return;
    if (!this.understands(clusterState.entries)) return step.drop('newer-state');
    this.#persistThenAdopt(clusterState, false, step);
  }

  /**
   * Returns the changes after `version`. If we no longer have them all, the list is empty, and the
   * peer has to ask for a snapshot.
   */
  deltasAfter(version: number): Deltas {
    const changes: Change[] = [];
    for (let next = version + 1; next <= this.version; next++) {
      const change = this.#deltas.get(next);
      if (change === undefined) return { kind: 'deltas', base: this.version, changes: [] };
      changes.push(change);
    }
    return { kind: 'deltas', base: version, changes };
  }

  /** Whether `next` is newer than `current`. If our copy has diverged, the same version will do. */
  #shouldReplace(next: ClusterState, current: ClusterState | null): boolean {
    const version = current?.version ?? 0;
    return this.hasDiverged ? next.version >= version : next.version > version;
  }

  /**
   * Applies a decided change if it is the next one that we need. We ignore it if our copy has
   * diverged, or if this release can't apply it.
   *
   * The hard part is when we may act on the new version. Usually we do so at once. If we crash
   * before it is written, we return to an older version, which is no different from a host that was
   * slow to hear of it. Our Paxos promises are safe too, because they share one write with the
   * cluster state: the disk never has promises for a version without the version before it.
   *
   * That reasoning fails if others rely on our never going back. Once we have acknowledged a
   * heartbeat in a new epoch, the other voters count on our having left the old one (R7). Once we
   * have given a workload a longer profile's deadline, our next process has to wait that long (R1).
   * So a change of the voters or the profile is written first, and so is one of the key. Until the
   * write is done, `newest` is ahead of `clusterState`, and further changes build on `newest`.
   */
  #applyDecided(version: number, change: Change, isOwn: boolean, step: Step): void {
    const base = this.newest;
    if (base === null || version !== base.version + 1 || this.hasDiverged) return;
    const applied = applyChange(base, change);
    if (applied.kind === 'refused' || !this.understands(applied.clusterState.entries)) return;
    assert(
      applied.clusterState.version === version,
      'a change produces the version it was decided for',
    );

    this.#deltas.set(version, change);
    for (const kept of this.#deltas.keys()) {
      if (kept <= version - LIMITS.deltasMax) this.#deltas.delete(kept);
    }

    // While an earlier version is still being written, this one has to queue behind it.
    const mayWriteLater =
      change.voters === null &&
      change.keyId === null &&
      change.profile === null &&
      base === this.clusterState;
    if (mayWriteLater) {
      this.#hasDeferredWrite = true;
      this.#adoptNow(applied.clusterState, isOwn, step);
    } else {
      this.#persistThenAdopt(applied.clusterState, isOwn, step);
    }
  }

  /**
   * Writes the changes that we adopted without waiting for the disk. This is called whenever we
   * send a heartbeat. Any other write saves those changes too.
   */
  flushDeferredWrite(step: Step): void {
    if (this.#hasDeferredWrite) step.persist(() => {});
    this.#hasDeferredWrite = false;
  }

  /** Writes a cluster state to disk, and then uses it. */
  #persistThenAdopt(clusterState: ClusterState, isOwn: boolean, step: Step): void {
    this.#beingWritten = clusterState;
    step.persist((laterStep) => {
      if (this.#beingWritten === clusterState) this.#beingWritten = null;
      this.#adoptNow(clusterState, isOwn, laterStep);
    });
  }

  /** Makes this the cluster state that we act on, if it should replace ours. */
  #adoptNow(clusterState: ClusterState, isOwn: boolean, step: Step): void {
    const before = this.#self.clusterState;
    if (before !== null && !this.#shouldReplace(clusterState, before)) return;

    if (before?.epoch !== clusterState.epoch) {
      // Acknowledgements from the old epoch still count, unless we have skipped an epoch.
      this.#epochs =
        before?.epoch === clusterState.epoch - 1
          ? [epochOf(clusterState), epochOf(before)]
          : [epochOf(clusterState)];
      this.epochSince = step.now;
    }
    const isNewDelay =
      before !== null &&
      hashOfData(before.failoverDelay) !== hashOfData(clusterState.failoverDelay);
    if (isNewDelay) this.failoverDelaySince = step.now;

    this.#self.clusterState = clusterState;
    const hasSkipped = before?.version !== clusterState.version - 1;
    this.adoptions.push({ clusterState, before, hasSkipped, isOwn });
    this.hasDiverged = false;
  }

  checkInvariants(): void {
    const [current, previous] = this.#epochs;
    assert(this.version <= (this.newest?.version ?? 0), 'we never write an older version');
    assert(current?.epoch === this.clusterState?.epoch, 'the first epoch is the current one');
    assert(
      previous === undefined || previous.epoch + 1 === current?.epoch,
      'acknowledgements only count from two consecutive epochs',
    );
    assert(this.#deltas.size <= LIMITS.deltasMax, 'the recent changes are bounded');
  }
}

function epochOf(clusterState: ClusterState): Epoch {
  return {
    epoch: clusterState.epoch,
    voters: clusterState.voters.map((voter) => voter.id),
    needed: majorityOf(clusterState.voters.length),
  };
}
