// One ballot of a Paxos proposer (R5 in RULES.md): it collects promises, picks a value and counts
// acceptances. The value is a `Change` that produces the next version of the cluster state.
// paxos.ts sends the messages, and vote/acceptor.ts answers them.
//
// Suppose voters A and B accept "give the lock to A", and the proposer crashes before telling
// anyone. The value is decided, although nobody knows it. If C now proposed "give the lock to C"
// for the same version, there could be two holders.
//
// So in phase 1, a proposer asks a majority what they have accepted. That majority includes A or B.
// If any values are reported, we must propose the one with the highest ballot instead of our own
// (P2c in Lamport's "Paxos Made Simple").
//
// A voter must wait before it agrees to change the voters (R7), or to end a silent member's
// *session*, its right to hold locks (R2). Each promise reports the time left, so phase 1 is also a
// *poll* of what a majority would accept.

import { assert } from '../../base/pure/assert.ts';
import type { NodeId } from '../../base/pure/ids.ts';
import { type Ballot, type Change, compareBallots, majorityOf } from '../cluster-state-types.ts';

/** One voter's answer to phase 1. */
export interface VoterPromise {
  /** The last value that the voter accepted for this version, if any. */
  readonly accepted: { readonly ballot: Ballot; readonly change: Change } | null;
  /** How much longer the voter refuses to change the set of voters (R7). */
  readonly reconfigDelayLeftMs: number;
  /**
   * For each of the attempt's `silentIds`, how much longer the voter refuses to end its session.
   */
  readonly leftMs: readonly number[];
}

/** The results of phase 1. */
export interface Poll {
  /** The members whose sessions the proposer would like to end as silent. */
  readonly silentIds: readonly NodeId[];
  /** Whether a majority has waited long enough to change the voters again (R7). */
  readonly isReconfigDelayOver: boolean;
  /** For each of `silentIds`, how long until a majority would end its session. 0 means now. */
  readonly leftMs: readonly number[];
}

/**
 * The poll to use when we skip phase 1. It allows no silent session to end, and no change of
 * voters.
 */
export const NO_POLL: Poll = { silentIds: [], isReconfigDelayOver: false, leftMs: [] };

/**
 * `preparing` is phase 1, `accepting` is phase 2, and `chosen` means that the value is decided.
 *
 * `idle` means that a majority has promised, but we have nothing to propose that they would accept
 * yet. A late promise can still start phase 2. For example, a restarted voter waits longer than the
 * others, so a majority without that voter may agree sooner.
 */
export type Phase = 'preparing' | 'accepting' | 'chosen' | 'idle';

/** An attempt to decide one version with one ballot. */
export class Attempt {
  readonly version: number;
  readonly ballot: Ballot;
  readonly silentIds: readonly NodeId[];
  readonly #voters: readonly NodeId[];
  /** The answers to phase 1, by voter. */
  readonly #promises = new Map<NodeId, VoterPromise>();
  /** The voters that have accepted `#change` in phase 2. */
  readonly #acceptances = new Set<NodeId>();
  #phase: Phase;
  /** The value of this ballot, or null until we pick one. It never changes afterward (R5). */
  #change: Change | null;

  /** Starts in phase 1, or directly in phase 2 if `change` is given. */
  constructor(
    version: number,
    ballot: Ballot,
    voters: readonly NodeId[],
    silentIds: readonly NodeId[],
    change: Change | null = null,
  ) {
    assert(change === null || ballot.round === 0, 'only round 0 may skip phase 1');
    this.version = version;
    this.ballot = ballot;
    this.#voters = voters;
    this.silentIds = silentIds;
    this.#phase = change === null ? 'preparing' : 'accepting';
    this.#change = change;
  }

  get phase(): Phase {
    return this.#phase;
  }

  get change(): Change | null {
    return this.#change;
  }

  /**
   * Whether a majority has promised, but we need more promises in order to remove a voter. A
   * removal also needs promises from a majority of the remaining voters.
   */
  get isAwaitingExtraPromises(): boolean {
    return this.#phase === 'preparing' && this.#promises.size >= majorityOf(this.#voters.length);
  }

  /** The voters that have not answered in the current phase. */
  get pendingVoters(): readonly NodeId[] {
    const answered = this.#phase === 'preparing' ? this.#promises : this.#acceptances;
    return this.#voters.filter((id) => !answered.has(id));
  }

  /**
   * Records a promise. Returns true if we have now picked a value or gone idle. We only call
   * `choose` if no promise reports an accepted value.
   */
  receivePromise(
    from: NodeId,
    promise: VoterPromise,
    choose: (poll: Poll) => Change | null,
  ): boolean {
    if (this.#change !== null || !this.#voters.includes(from)) return false;
    this.#promises.set(from, promise);
    if (this.#promises.size < majorityOf(this.#voters.length)) return false;

    const inherited = this.#highestAcceptedValue();
    const change = inherited ?? choose(this.#tallyPoll());
    // A removal that we chose also needs promises from a majority of the remaining voters. They
    // show that the cluster will still work afterward (R7).
    const removal = inherited === null && change?.voters?.kind === 'remove' ? change.voters : null;
    if (removal !== null && !this.#hasMajorityWithout(removal.id)) return false;

    this.#change = change;
    this.#phase = this.#change === null ? 'idle' : 'accepting';
    return true;
  }

  /**
   * Stops waiting for the extra promises that a voter's removal needs, and starts phase 2 with
   * another change. Does nothing if we aren't waiting for them, or have no other change.
   */
  proceedWithoutRemoval(choose: (poll: Poll) => Change | null): void {
    if (!this.isAwaitingExtraPromises) return;
    const change =
      this.#highestAcceptedValue() ?? choose({ ...this.#tallyPoll(), isReconfigDelayOver: false });
    if (change === null) return;
    this.#change = change;
    this.#phase = 'accepting';
  }

  /** Records an acceptance. Returns true if it completes a majority, which decides the value. */
  receiveAccepted(from: NodeId): boolean {
    if (this.#phase !== 'accepting' || !this.#voters.includes(from)) return false;
    this.#acceptances.add(from);
    if (this.#acceptances.size < majorityOf(this.#voters.length)) return false;
    assert(this.#change !== null, 'a ballot in phase 2 has a value');
    this.#phase = 'chosen';
    return true;
  }

  /** Whether a majority of the voters other than `id` has promised. */
  #hasMajorityWithout(id: NodeId): boolean {
    return (
      this.#promises.size - Number(this.#promises.has(id)) >= majorityOf(this.#voters.length - 1)
    );
  }

  /**
   * Returns the accepted value with the highest ballot, or null if no promise reports one. That
   * value may have been decided, so we must propose it.
   */
  #highestAcceptedValue(): Change | null {
    let highest: VoterPromise['accepted'] = null;
    for (const { accepted } of this.#promises.values()) {
      if (accepted === null) continue;
      if (highest === null || compareBallots(accepted.ballot, highest.ballot) > 0) {
        highest = accepted;
      }
    }
    return highest?.change ?? null;
  }

  /** Works out from the promises so far what a majority would accept, and when. */
  #tallyPoll(): Poll {
    const promises = [...this.#promises.values()];
    const majority = majorityOf(this.#voters.length);
    const delayOverCount = promises.filter((promise) => promise.reconfigDelayLeftMs <= 0).length;
    const leftMs = this.silentIds.map((_, i) => {
      const sorted = promises
        .map((promise) => promise.leftMs[i] ?? Number.POSITIVE_INFINITY)
        .sort((a, b) => a - b);
      return sorted[majority - 1] ?? Number.POSITIVE_INFINITY;
    });
    return { silentIds: this.silentIds, isReconfigDelayOver: delayOverCount >= majority, leftMs };
  }
}
