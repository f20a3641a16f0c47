// The current cluster state, and its updates: as single changes over UDP, or as a whole over TCP. A whole cluster state, or a change of the voters or the
// key, is used when it is on this disk. Other changes are used at once and written later, because a majority has already written them (R5).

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

export interface Epoch {
  readonly epoch: number;
  readonly voters: readonly NodeId[];
  /** The size of a majority. */
  readonly needed: number;
}

/** A new cluster state that is in use now. It may not be on this disk yet. */
export interface Adoption {
  readonly clusterState: ClusterState;
  readonly before: ClusterState | null;
  /** This agent proposed the change. */
  readonly isOwn: boolean;
}

export class Replica {
  /** Since when this agent has used the current epoch. After a restart, since the start (R7). */
  epochSince: MonotonicMs;
  /** The same for the current failover delay (R13). */
  failoverDelaySince: MonotonicMs;
  /** Most voters have another cluster state with the same version (`ClusterStateReplicator.verify`). Until this one is replaced, this agent does not vote. */
  hasDiverged = false;
  /** node.ts handles these after the step. */
  readonly adoptions: Adoption[] = [];
  readonly #self: LocalNode;
  /** The cluster state that is being written to disk. */
  #adopting: ClusterState | null = null;
  /** Sessions or locks have changed since the last call of `writeLate`. */
  #isUnwritten = false;
  #epochs: readonly Epoch[];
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
    return this.#adopting ?? this.#self.clusterState;
  }

  get version(): number {
    return this.#self.stateVersion;
  }

  /** Equal for all agents with this version. 0: there is no cluster state. */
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
   * The epochs that can provide a lease: the current one, and the previous one until its acknowledgements expire. A decided cluster state counts
   * while it is written to disk, because the voters already acknowledge under its epoch. Nothing is sent that depends on it (R5).
   */
  get epochs(): readonly Epoch[] {
    const next = this.#adopting;
    const [present] = this.#epochs;
    return next !== null && next.epoch - 1 === present?.epoch
      ? [epochOf(next), present]
      : this.#epochs;
  }

  /** R10: this agent neither accepts nor uses a higher feature level than it understands. `entries`: of a cluster state, or the one that a change writes. */
  understands(entries: readonly Pick<EntryChange, 'namespace' | 'name' | 'value'>[]): boolean {
    return featureLevelOf(entries) <= this.#self.info.meta.featureLevel;
  }

  /** Applies a change that this agent proposed and that was decided. */
  decide(version: number, change: Change, step: Step): void {
    this.#applyDecided(version, change, true, step);
  }

  receiveDeltas({ base, changes }: Deltas, step: Step): void {
    for (const [i, change] of changes.entries())
      this.#applyDecided(base + 1 + i, change, false, step);
  }

  /** Handles a complete newer cluster state, or the right one of this version. */
  receiveSnapshot(clusterState: ClusterState | null, step: Step): void {
    if (
      clusterState === null ||
      clusterState.version < (this.newest?.version ?? 0) + Number(!this.hasDiverged)
    )
      return;
    if (!this.understands(clusterState.entries)) return step.refuse('newer-state');
    this.#adopt(clusterState, false, step);
  }

  /** Returns the changes after `version`. Without changes, the receiver has to request the cluster state. */
  deltasAfter(version: number): Deltas {
    const changes: Change[] = [];
    for (let next = version + 1; next <= this.version; next++) {
      const change = this.#deltas.get(next);
      if (change === undefined) return { kind: 'deltas', base: this.version, changes: [] };
      changes.push(change);
    }
    return { kind: 'deltas', base: version, changes };
  }

  #applyDecided(version: number, change: Change, isOwn: boolean, step: Step): void {
    const base = this.newest;
    if (base === null || version !== base.version + 1 || this.hasDiverged) return;
    const applied = applyChange(base, change);
    if (applied.kind === 'refused' || !this.understands(applied.clusterState.entries)) return;
    this.#deltas.set(version, change);
    this.#deltas.delete(version - LIMITS.deltasMax);
    // R5: a majority wrote this change to disk before it was decided, and acknowledgements only depend on the voters in the cluster state.
    if (change.voters === null && change.keyId === null && base === this.clusterState) {
      this.#isUnwritten = true;
      this.#use(applied.clusterState, isOwn, step);
    } else this.#adopt(applied.clusterState, isOwn, step);
  }

  /** Writes the changes that are already in use. The next write for another reason contains them, too. */
  writeLate(step: Step): void {
    if (this.#isUnwritten) step.persist(() => {});
    this.#isUnwritten = false;
  }

  /** Writes a cluster state to disk, and then uses it. */
  #adopt(clusterState: ClusterState, isOwn: boolean, step: Step): void {
    this.#adopting = clusterState;
    step.persist((later) => {
      if (this.#adopting === clusterState) this.#adopting = null;
      this.#use(clusterState, isOwn, later);
    });
  }

  #use(clusterState: ClusterState, isOwn: boolean, step: Step): void {
    const before = this.#self.clusterState;
    if (before !== null && clusterState.version < before.version + Number(!this.hasDiverged))
      return;
    if (before?.epoch !== clusterState.epoch) {
      // Acknowledgements of the previous epoch still count, but only if it directly precedes this one.
      this.#epochs =
        before?.epoch === clusterState.epoch - 1
          ? [epochOf(clusterState), epochOf(before)]
          : [epochOf(clusterState)];
      this.epochSince = step.now;
    }
    if (
      before !== null &&
      hashOfData(before.failoverDelay) !== hashOfData(clusterState.failoverDelay)
    )
      this.failoverDelaySince = step.now;
    this.#self.clusterState = clusterState;
    this.adoptions.push({ clusterState, before, isOwn });
    this.hasDiverged = false;
  }
}

function epochOf(clusterState: ClusterState): Epoch {
  return {
    epoch: clusterState.epoch,
    voters: clusterState.voters.map((voter) => voter.id),
    needed: majorityOf(clusterState.voters.length),
  };
}
