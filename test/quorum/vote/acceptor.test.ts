// Model-checks one voter's promises (R2) by running the real class through every ordering of a few
// heartbeats, proposals, disk writes and crashes.
//
// One voter is enough. A lease needs a majority, and so does ending a silent member's session. Any
// two majorities share a voter, so the cluster is safe as long as each voter keeps its own word.

import { describe, expect, test } from 'vitest';
import { PROFILES } from '../../../src/base/pure/timings.ts';
import { type Accept, asMonotonic, type Timings } from '../../../src/quorum/index.ts';
import { LoneVoter } from '../../simulator/script/lone-voter.ts';
import {
  ballotOf,
  changeOf,
  clusterStateOfVoters,
  sessionFor,
} from '../../support/data/cluster-states.ts';
import { idOf, plainIncarnation } from '../../support/data/members.ts';

/** In seconds. A lease lasts two, and its commands are dead half a second after that. */
const TIMINGS: Timings = {
  ...PROFILES.lan,
  leaseMs: 2,
  lagMs: 0,
  stopMs: 0.5,
  failMs: 3,
  reconfigDelayMs: 3,
};
const SESSION = 4;
const CLUSTER_STATE = clusterStateOfVoters([0, 1, 2], {
  version: 5,
  sessions: [sessionFor(0), sessionFor(3, { number: SESSION })],
});
const MEMBER = { id: idOf(3), incarnation: plainIncarnation(3), featureLevel: 1 };
const END: Accept = {
  kind: 'accept',
  version: 6,
  ballot: ballotOf(1),
  change: changeOf({ ends: [{ id: MEMBER.id, how: 'silent' }] }),
};

/**
 * An `unaware` heartbeat comes from a member that doesn't know its session yet. A `late` one was
 * sent two seconds ago.
 */
const INPUTS = [
  'a second',
  'heartbeat',
  'late heartbeat',
  'unaware heartbeat',
  'proposal',
  'written',
  'crash',
] as const;
type Input = (typeof INPUTS)[number];
const SECONDS_MAX = 5;

/** Bugs to inject. Each must lead to a violation, which shows that the test can fail. */
type Fault = 'none' | 'counts-all-answers' | 'no-wait-after-crash' | 'forgets-what-it-accepted';

class History {
  now = 0;
  readonly #fault: Fault;
  readonly #voter = new LoneVoter(idOf(0), CLUSTER_STATE, asMonotonic(-100), TIMINGS);
  /** When the newest heartbeat that supports the lease was sent. */
  #supportedMs = Number.NEGATIVE_INFINITY;
  /** When the voter first reported that it had accepted the end of the session. */
  #acceptedMs: number | null = null;

  constructor(fault: Fault, inputs: readonly Input[]) {
    this.#fault = fault;
    for (const input of inputs) this.play(input);
  }

  /** A write can only complete if one is pending, and time is bounded. */
  isPossible(input: Input): boolean {
    return input === 'written'
      ? this.#voter.isWriting
      : input !== 'a second' || this.now < SECONDS_MAX;
  }

  play(input: Input): void {
    const now = asMonotonic(this.now);
    switch (input) {
      case 'a second':
        this.now += 1;
        return;
      case 'written':
        return this.#voter.finishWrite(now);
      case 'crash': {
        const startedAt = this.#fault === 'no-wait-after-crash' ? asMonotonic(-100) : now;
        return this.#voter.crash(
          startedAt,
          this.#fault === 'forgets-what-it-accepted' ? null : undefined,
        );
      }
      case 'proposal':
        return this.#voter.receive(END, ({ kind }) => this.#recordAnswer(kind === 'accepted'), now);
      default: {
        const sentMs = this.now - (input === 'late heartbeat' ? 2 : 0);
        const session = input === 'unaware heartbeat' ? 0 : SESSION;
        const answer = this.#voter.acceptor.acknowledge(MEMBER, session, sentMs + 100, now);
        if (answer?.session === SESSION || this.#fault === 'counts-all-answers') {
          this.#supportedMs = Math.max(this.#supportedMs, sentMs);
        }
      }
    }
  }

  #recordAnswer(hasAccepted: boolean): void {
    if (hasAccepted) this.#acceptedMs ??= this.now;
  }

  get isViolated(): boolean {
    return (
      this.#acceptedMs !== null &&
      this.#supportedMs + TIMINGS.leaseMs + TIMINGS.stopMs > this.#acceptedMs
    );
  }

  get hasAccepted(): boolean {
    return this.#acceptedMs !== null;
  }
}

/** Tries every history of up to `length` inputs, and returns the first that fails the check. */
function explore(
  fault: Fault,
  length: number,
  isValid: (history: History) => boolean,
  inputs: readonly Input[] = [],
): readonly Input[] | null {
  const history = new History(fault, inputs);
  const next = inputs.length === length ? [] : INPUTS.filter((input) => history.isPossible(input));
  if (!isValid(history)) return inputs;
  for (const input of next) {
    const found = explore(fault, length, isValid, [...inputs, input]);
    if (found !== null) return found;
  }
  return null;
}

describe("a voter that has agreed to end a silent member's session", () => {
  test('supports no lease that is still valid, whether acknowledged before or after', {
    tags: 'slow',
  }, () => {
    expect(explore('none', 7, (history) => !history.isViolated)).toBeNull();
  });

  test.each(['counts-all-answers', 'no-wait-after-crash', 'forgets-what-it-accepted'] as const)(
    'does support one with the bug %s',
    (fault) => {
      expect(explore(fault, 7, (history) => !history.isViolated)).not.toBeNull();
    },
  );
});

// Another voter may already have accepted the end, in which case nothing else can be decided.
test('a voter that refuses to end a session soon agrees, even if the member is alive', () => {
  const acceptsSoon = (history: History): boolean => {
    for (let second = 0; second <= TIMINGS.failMs; second++) {
      for (const input of [
        'proposal',
        'written',
        'heartbeat',
        'unaware heartbeat',
        'a second',
      ] as const) {
        history.play(input);
      }
    }

    return history.hasAccepted;
  };

  expect(explore('none', 4, acceptsSoon)).toBeNull();
});

// No member could apply it, so deciding it would block every later version.
test('a voter does not accept an invalid change', () => {
  const accepts = (ordinal: number): boolean => {
    const voter = new LoneVoter(idOf(0), CLUSTER_STATE, asMonotonic(-100), TIMINGS);
    const change = changeOf({ voters: { kind: 'remove', id: idOf(ordinal) } });
    voter.receive({ ...END, change }, () => {});
    return voter.acceptor.acceptorState.accepted !== null;
  };
  expect(accepts(2)).toBe(true);
  expect(accepts(9)).toBe(false);
});

// It couldn't hear anyone while it was paused, so that time is no evidence of silence (R2).
test("a voter's own pause does not count toward the failover delay", () => {
  const failoverDelay = { ...CLUSTER_STATE.failoverDelay, ms: 60, longestMs: 60 };
  const { acceptor } = new LoneVoter(
    idOf(0),
    { ...CLUSTER_STATE, failoverDelay },
    asMonotonic(-100),
    TIMINGS,
  );
  acceptor.acknowledge(MEMBER, SESSION, 1, asMonotonic(0));
  const leftBeforePause = acceptor.promiseLeftMs(MEMBER, asMonotonic(0));
  acceptor.discountPause(20);
  expect(acceptor.promiseLeftMs(MEMBER, asMonotonic(20))).toBe(leftBeforePause);
});

// The process that had the vote may have supported leases of the previous epoch until then (R6).
test('a voter that takes over a vote waits T_reconfig again before it changes the voters', () => {
  const { acceptor } = new LoneVoter(idOf(0), CLUSTER_STATE, asMonotonic(-100), TIMINGS);
  const now = asMonotonic(0);
  expect(acceptor.reconfigDelayLeftMs(now)).toBe(0);
  acceptor.restartWaitsAt(now);
  expect(acceptor.reconfigDelayLeftMs(now)).toBe(TIMINGS.reconfigDelayMs);
});
