// Lock changes that a voter proposes. Acceptors must accept all of them. Otherwise, the voters could not decide anything else.

import fc from 'fast-check';
import { expect, test } from 'vitest';
import { type Assignment, LIMITS, type NodeId, PROGRAM_REQUESTS } from '../../../src/core/index.ts';
import { chooseHolders } from '../../../src/core/locks/assignment.ts';
import type { LockRequest } from '../../../src/core/locks/index.ts';
import { applyChange, NO_CHANGE } from '../../../src/core/record/index.ts';
import { idOf } from '../../support/members.ts';
import { recordOfVoters, sessionFor } from '../../support/records.ts';

const someRequest: fc.Arbitrary<LockRequest> = fc
  .record({
    ordinal: fc.nat(3),
    number: fc.nat(3),
    lock: fc.constantFrom('a', 'b'),
    slots: fc.integer({ min: 1, max: 3 }),
    priority: fc.nat(1),
  })
  .map(({ ordinal, ...request }) => ({
    id: idOf(ordinal),
    ...request,
    host: 'n1',
    passedOver: 0,
    sinceMs: 0,
    untilMs: 1000,
  }));

test('acceptors accept every proposal for any set of requests and releases', () => {
  const steps = fc.array(fc.record({ waiting: fc.array(someRequest, { maxLength: 8 }), freed: fc.array(fc.nat(5)) }), { maxLength: 6 });
  fc.assert(
    fc.property(steps, (all) => {
      let record = recordOfVoters([0, 1, 2], { sessions: [0, 1, 2, 3].map((ordinal) => sessionFor(ordinal)) });
      for (const { waiting, freed } of all) {
        const { assignments } = record;
        const isFree = (assignment: Assignment): boolean => freed.some((i) => assignments[i] === assignment);
        const proposed = chooseHolders(record, {
          waiting,
          isFree,
          successorOf: () => null,
          comesLast: () => false,
        });
        const applied = applyChange(record, { ...NO_CHANGE, locks: proposed });
        expect(applied).toMatchObject({ kind: 'record' });
        if (applied.kind === 'record') record = applied.record;
      }
    }),
  );
});

test.each([
  { heldCount: LIMITS.heldLocksMax, by: 'a service', number: 1, isAssigned: false },
  { heldCount: LIMITS.heldLocksMax - 1, by: 'a service', number: 1, isAssigned: true },
  { heldCount: LIMITS.heldLocksMax / 2, by: 'a program', number: PROGRAM_REQUESTS + 1, isAssigned: false },
  { heldCount: LIMITS.heldLocksMax / 2 - 1, by: 'a program', number: PROGRAM_REQUESTS + 1, isAssigned: true },
])('while $heldCount locks are held, a further one for $by is assigned: $isAssigned', ({ heldCount, number, isAssigned }) => {
  const assignments = Array.from({ length: heldCount }, (_, i) => {
    return { id: idOf(1), lock: `l${String(i).padStart(4, '0')}`, slot: 1, slots: 1, request: i, token: 1 };
  });
  const record = recordOfVoters([0, 1, 2], { assignments, sessions: [sessionFor(1), sessionFor(2)] });
  const request: LockRequest = {
    id: idOf(2),
    number,
    lock: 'a',
    slots: 1,
    priority: 0,
    host: 'n1',
    passedOver: 0,
    sinceMs: 0,
    untilMs: 1000,
  };
  const situation = { waiting: [request], successorOf: (): NodeId | null => null, comesLast: () => false };
  expect(chooseHolders(record, { ...situation, isFree: () => false })).toHaveLength(isAssigned ? 1 : 0);
});

test('locks that change in each version do not block others', () => {
  const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'z'];
  let record = recordOfVoters([0, 1, 2], { sessions: [0, 1, 2, 3].map((ordinal) => sessionFor(ordinal)) });
  const assigned = new Set<string>();
  for (let number = 0; number < 3; number++) {
    const waiting = names.map((lock): LockRequest => {
      return { id: idOf(2), number, lock, slots: 1, priority: 0, host: 'n1', passedOver: 0, sinceMs: 0, untilMs: 1000 };
    });
    // Each holder releases its lock at once.
    const proposed = chooseHolders(record, {
      waiting,
      isFree: () => true,
      successorOf: () => null,
      comesLast: () => false,
    });
    for (const { lock } of proposed) assigned.add(lock);
    const applied = applyChange(record, { ...NO_CHANGE, locks: proposed });
    if (applied.kind === 'record') record = applied.record;
  }
  expect([...assigned].sort()).toStrictEqual(names);
});

test('the locks of a failed host are distributed evenly, although one of the others was passed over before', () => {
  const hold = (ordinal: number, count: number) =>
    Array.from({ length: count }, (_, i) => ({ id: idOf(ordinal), lock: `${ordinal}-${i}`, slot: 1, slots: 1, request: i, token: 1 }));
  const record = recordOfVoters([0, 1, 2], { assignments: [...hold(0, 3), ...hold(1, 4), ...hold(2, 3)] });
  const waiting = hold(2, 3).flatMap(({ lock }, i) =>
    [0, 1].map((ordinal): LockRequest => {
      const passedOver = ordinal === 1 ? 2 : 0;
      return {
        id: idOf(ordinal),
        number: 10 + i,
        lock,
        slots: 1,
        priority: 0,
        host: 'n1',
        passedOver,
        sinceMs: 0,
        untilMs: 1000,
      };
    }),
  );
  const changes = chooseHolders(record, {
    waiting,
    isFree: ({ id }) => id === idOf(2),
    successorOf: () => null,
    comesLast: () => false,
  });
  expect(changes.filter(({ holder }) => holder?.id === idOf(0))).toHaveLength(2);
});
