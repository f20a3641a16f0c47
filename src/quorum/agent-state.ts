// The state machine of this agent (R4, R11). Each session has at most one uninterrupted lease, the state `quorate`.
//
//   seeking ──joined or created a cluster──▶ beginning ──on disk──▶ joining ──majority acks, and has a session──▶ quorate
//                                                                      ▲                                             │
//                                                                      └──commands are dead── fencing ◀──lease lost──┘
//
//   Every state can change to `exiting`, and then to `exited`.

import { assert } from '../base/pure/assert.ts';
import type { MonotonicMs } from '../base/pure/monotonic.ts';
import type { ExitReason } from './effect.ts';
import type { AgentState, FenceReason, FenceView } from './view.ts';

export type State =
  /** The agent has no cluster. */
  | { readonly kind: 'seeking' }
  /** The first cluster state is being written to disk. */
  | { readonly kind: 'beginning' }
  /** It has no lease or no session. */
  | { readonly kind: 'joining' }
  | { readonly kind: 'quorate'; readonly since: MonotonicMs }
  /** This session is over, and its commands are being stopped. `hasFailed`: one of them could not be stopped in time. */
  | { readonly kind: 'fencing'; readonly hasFailed: boolean }
  /** The agent sends its last messages and writes its last state. It handles no more packets. */
  | { readonly kind: 'exiting' }
  | { readonly kind: 'exited' };

const NEXT: Readonly<Record<State['kind'], readonly State['kind'][]>> = {
  seeking: ['beginning'],
  beginning: ['joining'],
  joining: ['quorate'],
  quorate: ['fencing'],
  fencing: ['fencing', 'joining'],
  exiting: [],
  exited: [],
};

/** The agent is leaving or stopping (R7). Until its commands are dead and its vote is removed, its state continues as above. */
export interface Departure {
  readonly kind: 'left' | 'stopped';
  readonly ticket: number | null;
  readonly exit: ExitReason;
  readonly message: string;
  phase: 'commands' | 'vote' | 'final-messages';
  readonly since: MonotonicMs;
  /** Whether this agent was a voter. */
  hadVote: boolean;
  /** After this time, it only waits if the others need its vote. */
  readonly until: MonotonicMs;
}

export class AgentStateMachine {
  departure: Departure | null = null;
  #state: State = { kind: 'seeking' };
  /** The last fence. */
  #fence: FenceView | null;
  /** This run has not been quorate since the last fence. */
  #isFenced = false;

  constructor(lastFence: FenceView | null) {
    this.#fence = lastFence;
  }

  become(next: State): void {
    const isEnd = next.kind === 'exiting' || next.kind === 'exited';
    assert(
      isEnd || NEXT[this.#state.kind].includes(next.kind),
      `${this.#state.kind} does not change to ${next.kind}`,
    );
    if (next.kind === 'quorate') this.#isFenced = false;
    this.#state = next;
  }

  /** The first thing that happens when a lease is over (R4). After an exception in a step, it can follow any state. */
  beginFence(
    reason: FenceReason,
    message: string,
    evidence: FenceView['evidence'],
    now: MonotonicMs,
  ): void {
    this.#state = { kind: 'fencing', hasFailed: false };
    this.#isFenced = true;
    this.#fence = { since: now, reason, message, evidence };
  }

  is(...kinds: readonly State['kind'][]): boolean {
    return kinds.includes(this.#state.kind);
  }

  get isQuorate(): boolean {
    return this.#state.kind === 'quorate';
  }

  /** Since when this session has been quorate. Null if it is not. */
  get quorateSince(): MonotonicMs | null {
    return this.#state.kind === 'quorate' ? this.#state.since : null;
  }

  get fence(): FenceView | null {
    return this.#fence;
  }

  get hasFenceFailed(): boolean {
    return this.#state.kind === 'fencing' && this.#state.hasFailed;
  }

  get isFenced(): boolean {
    return this.#isFenced;
  }

  /** Since when the agent has been leaving the cluster for good. */
  get leavingSince(): MonotonicMs | null {
    return this.departure?.kind === 'left' && this.departure.phase !== 'final-messages'
      ? this.departure.since
      : null;
  }

  /** How this agent has stopped or left. Its cluster state does not say so yet. */
  get end(): Departure['kind'] | null {
    return this.is('exiting', 'exited') ? (this.departure?.kind ?? null) : null;
  }

  get reported(): AgentState {
    const state = this.#state;
    if (state.kind === 'exited') return 'left';
    if (this.departure !== null) return 'leaving';
    if (this.hasFenceFailed) return 'fence-failed';
    if (state.kind === 'quorate') return 'quorate';
    return this.#isFenced ? 'fenced' : 'joining';
  }
}
