// The Paxos proposer for one attempt (R5): collects promises, proposes a value, and counts acceptances. consensus/ sends its messages. If
// an acceptor has already accepted a value, that one is proposed. Otherwise `choose` decides with the results of the poll (R2).

import type { NodeId } from '../../base/pure/ids.ts';
import { type Ballot, type Change, compareBallots, majorityOf } from '../cluster-state-types.ts';

export interface PromiseFrom {
  readonly accepted: { readonly ballot: Ballot; readonly change: Change } | null;
  readonly reconfigDelayLeftMs: number;
  readonly leftMs: readonly number[];
}

/** The results of phase 1. */
export interface Poll {
  readonly suspects: readonly NodeId[];
  /** T_reconfig is over for a majority, so the voters can be changed. */
  readonly isReconfigDelayOver: boolean;
  /** For each suspect: when a majority would accept that its session ends for its silence. 0: now. */
  readonly leftMs: readonly number[];
}

/** For changes that do not depend on a poll. */
export const NO_POLL: Poll = { suspects: [], isReconfigDelayOver: false, leftMs: [] };

/**
 * `idle`: the promises so far allow no change. A later promise still can: a voter that has restarted waits longer than the others before it
 * lets a session end, so another majority may agree earlier.
 */
export type Phase = 'preparing' | 'accepting' | 'chosen' | 'idle';

export class Attempt {
  readonly version: number;
  readonly ballot: Ballot;
  readonly suspects: readonly NodeId[];
  readonly #voters: readonly NodeId[];
  readonly #promises = new Map<NodeId, PromiseFrom>();
  readonly #acceptances = new Set<NodeId>();
  #phase: Phase;
  #change: Change | null;

  /** `change`: proposed without phase 1, with a ballot of round 0. */
  constructor(
    version: number,
    ballot: Ballot,
    voters: readonly NodeId[],
    suspects: readonly NodeId[],
    change: Change | null = null,
  ) {
    this.version = version;
    this.ballot = ballot;
    this.#voters = voters;
    this.suspects = suspects;
    this.#phase = change === null ? 'preparing' : 'accepting';
    this.#change = change;
  }

  get phase(): Phase {
    return this.#phase;
  }

  get change(): Change | null {
    return this.#change;
  }

  /** Whether a majority has promised. Some changes need more. */
  get isPromised(): boolean {
    return this.#phase === 'preparing' && this.#promises.size >= majorityOf(this.#voters.length);
  }

  /** The voters that have not answered in the current phase. */
  get missing(): readonly NodeId[] {
    const heard = this.#phase === 'preparing' ? this.#promises : this.#acceptances;
    return this.#voters.filter((id) => !heard.has(id));
  }

  /** Returns true when enough voters have promised. To remove a voter, a majority of the remaining ones has to promise, too. */
  receivePromise(
    from: NodeId,
    promise: PromiseFrom,
    choose: (poll: Poll) => Change | null,
  ): boolean {
    if (this.#change !== null || !this.#voters.includes(from)) return false;
    this.#promises.set(from, promise);
    if (this.#promises.size < majorityOf(this.#voters.length)) return false;
    const bound = this.#boundValue();
    const change = bound ?? choose(this.#poll());
    // Make sure that the remaining voters still have a live majority (R7).
    if (
      bound === null &&
      change?.voters?.kind === 'remove' &&
      !this.#isPromisedWithout(change.voters.id)
    )
      return false;
    this.#change = change;
    this.#phase = this.#change === null ? 'idle' : 'accepting';
    return true;
  }

  /** The remaining voters have not promised in time, so the value is chosen without a change of the voters. */
  settle(choose: (poll: Poll) => Change | null): void {
    if (!this.isPromised) return;
    const change = this.#boundValue() ?? choose({ ...this.#poll(), isReconfigDelayOver: false });
    if (change === null) return;
    this.#change = change;
    this.#phase = 'accepting';
  }

  /** Returns true if this acceptance decides the value. */
  receiveAccepted(from: NodeId): boolean {
    if (this.#phase !== 'accepting' || !this.#voters.includes(from)) return false;
    this.#acceptances.add(from);
    if (this.#acceptances.size < majorityOf(this.#voters.length)) return false;
    this.#phase = 'chosen';
    return true;
  }

  #isPromisedWithout(id: NodeId): boolean {
    return (
      this.#promises.size - Number(this.#promises.has(id)) >= majorityOf(this.#voters.length - 1)
    );
  }

  #boundValue(): Change | null {
    let bound: PromiseFrom['accepted'] = null;
    for (const { accepted } of this.#promises.values()) {
      if (
        accepted !== null &&
        (bound === null || compareBallots(accepted.ballot, bound.ballot) > 0)
      )
        bound = accepted;
    }
    return bound?.change ?? null;
  }

  #poll(): Poll {
    const promises = [...this.#promises.values()];
    const needed = majorityOf(this.#voters.length);
    const reconfigDelaysOver = promises.filter(
      (promise) => promise.reconfigDelayLeftMs <= 0,
    ).length;
    const leftMs = this.suspects.map((_, i) => {
      const sorted = promises
        .map((promise) => promise.leftMs[i] ?? Number.POSITIVE_INFINITY)
        .sort((a, b) => a - b);
      return sorted[needed - 1] ?? Number.POSITIVE_INFINITY;
    });
    return { suspects: this.suspects, isReconfigDelayOver: reconfigDelaysOver >= needed, leftMs };
  }
}
