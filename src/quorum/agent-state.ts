// The states that an agent goes through, from the search for a cluster to its exit. RULES.md has
// the rules for losing a lease (R4) and for finding a cluster (R11).
//
//   seeking ──has a cluster──▶ entering ──on disk──▶ joining ──session and lease──▶ quorate
//                                                       ▲                             │
//                                                 workloads dead                  lease lost
//                                                       └────────── fencing ◀─────────┘
//
// A *session* is one process's right to run *workloads*, such as services. A session ends for good
// when its lease does (invariant I7), so a fenced agent returns to `joining` to get a new session.
// Any state can change to `exiting` or `exited`.

import type { AgentStateJson } from '../api-types.ts';
import { assert } from '../base/pure/assert.ts';
import type { MonotonicMs } from '../base/pure/monotonic.ts';
import type { Departure, DeparturePlan } from './departure-state.ts';
import type { FenceReason, FenceView } from './view-types.ts';

export type State =
  /** The agent has no cluster. */
  | { readonly kind: 'seeking' }
  /** The agent has chosen a cluster, and is writing that choice to disk. */
  | { readonly kind: 'entering' }
  /** The agent is waiting for a session or a lease. */
  | { readonly kind: 'joining' }
  | { readonly kind: 'quorate'; readonly since: MonotonicMs }
  /**
   * The workloads are being stopped. `hasFailed` means that a workload wasn't confirmed dead in
   * time.
   */
  | { readonly kind: 'fencing'; readonly hasFailed: boolean }
  /** The agent is sending its last messages and making its last write, and ignores packets. */
  | { readonly kind: 'exiting' }
  | { readonly kind: 'exited' };

/** The diagram's arrows. `fencing` changes to itself in order to set `hasFailed`. */
const TRANSITIONS: Readonly<Record<State['kind'], readonly State['kind'][]>> = {
  seeking: ['entering'],
  entering: ['joining'],
  joining: ['quorate'],
  quorate: ['fencing'],
  fencing: ['fencing', 'joining'],
  exiting: [],
  exited: [],
};

export class AgentStateMachine {
  /** The stop or leave that is in progress, or null if there is none. */
  departure: Departure | null = null;
  #state: State = { kind: 'seeking' };
  #lastFence: FenceView | null;
  /** Whether this process was fenced, and hasn't been quorate since. */
  #isFenced = false;

  constructor(lastFence: FenceView | null) {
    this.#lastFence = lastFence;
  }

  /** Moves to the next state, and asserts that the transition is allowed. */
  become(next: State): void {
    const isExit = next.kind === 'exiting' || next.kind === 'exited';
    assert(
      isExit || TRANSITIONS[this.#state.kind].includes(next.kind),
      `${this.#state.kind} does not change to ${next.kind}`,
    );
    if (next.kind === 'quorate') this.#isFenced = false;
    this.#state = next;
  }

  /**
   * Enters `fencing` and records why. When the lease ends, call this before stopping any workload
   * (R4). We skip the check in `become`, because a crash can fence the agent in any state.
   */
  beginFence(
    reason: FenceReason,
    message: string,
    evidence: FenceView['evidence'],
    now: MonotonicMs,
  ): void {
    this.#state = { kind: 'fencing', hasFailed: false };
    this.#isFenced = true;
    this.#lastFence = { since: now, reason, message, evidence };
  }

  is(...kinds: readonly State['kind'][]): boolean {
    return kinds.includes(this.#state.kind);
  }

  get isQuorate(): boolean {
    return this.#state.kind === 'quorate';
  }

  get isShuttingDown(): boolean {
    return this.is('exiting', 'exited');
  }

  get quorateSince(): MonotonicMs | null {
    return this.#state.kind === 'quorate' ? this.#state.since : null;
  }

  /** The most recent fence, even if it is over or happened to an earlier process. */
  get lastFence(): FenceView | null {
    return this.#lastFence;
  }

  get hasFenceFailed(): boolean {
    return this.#state.kind === 'fencing' && this.#state.hasFailed;
  }

  get isFenced(): boolean {
    return this.#isFenced;
  }

  /**
   * Whether we may have missed many of the voters' decisions, as after a fence or a start. If so, a
   * change that is new to us may have happened long ago.
   */
  get isCatchingUp(): boolean {
    return this.#isFenced || this.is('joining');
  }

  /**
   * When the agent began to leave the cluster for good. Null unless a leave is in progress and has
   * not yet reached its last phase (departure-state.ts).
   */
  get leavingSince(): MonotonicMs | null {
    const { departure } = this;
    const isLeaving = departure?.plan.kind === 'left' && departure.phase !== 'final-messages';
    return isLeaving ? departure.plan.since : null;
  }

  /**
   * How the agent is departing, once it is exiting after a stop or a leave, or else null. Our own
   * row in the member list uses this, because the voters may not have recorded the departure yet.
   */
  get departedAs(): DeparturePlan['kind'] | null {
    return this.isShuttingDown ? (this.departure?.plan.kind ?? null) : null;
  }

  /** The state as users see it, which is coarser than `State`. */
  get userFacing(): AgentStateJson {
    const state = this.#state;
    if (state.kind === 'exited') return 'left';
    if (this.departure !== null) return 'leaving';
    if (this.hasFenceFailed) return 'fence-failed';
    if (state.kind === 'quorate') return 'quorate';
    return this.#isFenced ? 'fenced' : 'joining';
  }
}
