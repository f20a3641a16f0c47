// The state of a *departure*: either a stop, or leaving the cluster for good (R7 in RULES.md). It
// runs alongside the states in agent-state.ts, and has three phases:
//
//   workloads ──all are dead──▶ vote ──we may exit──▶ final-messages
//
// The agent stops its workloads, gives up its vote if it is leaving, and tells the others.
// lifecycle/departure.ts decides when the `vote` phase is over. `quorate voters recover` (R11) also
// ends the agent with a departure, but skips the first two phases.

import { assert } from '../base/pure/assert.ts';
import type { MonotonicMs } from '../base/pure/monotonic.ts';
import type { ExitReason } from './effect.ts';

/** What is known when a departure begins. */
export interface DeparturePlan {
  readonly kind: 'left' | 'stopped';
  /**
   * Identifies the operator's command that is waiting for the departure to finish, or null if no
   * command is waiting.
   */
  readonly ticket: number | null;
  readonly exit: ExitReason;
  readonly message: string;
  readonly since: MonotonicMs;
  /**
   * When we stop waiting for the voters in the `vote` phase. If the others could lose their
   * majority without our vote, we wait longer.
   */
  readonly deadline: MonotonicMs;
}

type DeparturePhase = 'workloads' | 'vote' | 'final-messages';

export class Departure {
  readonly plan: DeparturePlan;
  #phase: DeparturePhase;
  #hadVote = false;

  constructor(plan: DeparturePlan, phase: DeparturePhase = 'workloads') {
    this.plan = plan;
    this.#phase = phase;
  }

  get phase(): DeparturePhase {
    return this.#phase;
  }

  /** Whether we have had a vote to give up at any time during this departure. */
  get hadVote(): boolean {
    return this.#hadVote;
  }

  markHadVote(): void {
    this.#hadVote = true;
  }

  /** Call this once all workloads are confirmed dead. */
  beginVotePhase(): void {
    assert(this.#phase === 'workloads', 'the vote phase only begins after the workloads phase');
    this.#phase = 'vote';
  }

  /** Call this once we no longer have to wait for a decision by the voters. */
  beginFinalMessages(): void {
    assert(this.#phase === 'vote', 'the final messages follow the vote phase');
    this.#phase = 'final-messages';
  }
}
