// Allowed and rejected changes of the record, rule by rule (R5, R7, R8, R9).

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/index.ts';
import { applyChange, ENDED_MAX } from '../../../src/core/record/index.ts';
import {
  type Assignment,
  type Change,
  type ClusterRecord,
  ENDS,
  type End,
  isVoter,
  NOTE_KINDS,
  type Note,
  type NoteChange,
} from '../../../src/core/record-shapes.ts';
import { somePatienceChange } from '../../support/arbitraries.ts';
import { idOf, plainTag } from '../../support/members.ts';
import { changeOf, recordOfVoters, sessionFor, voterOf } from '../../support/records.ts';

function applied(old: ClusterRecord, change: Partial<Change>): ClusterRecord {
  const result = applyChange(old, changeOf(change));
  if (result.kind === 'refused') throw new Error(`refused: it ${result.reason}`);
  return result.record;
}

function refusal(old: ClusterRecord, change: Partial<Change>): string | null {
  const result = applyChange(old, changeOf(change));
  return result.kind === 'refused' ? result.reason : null;
}

describe('a session', () => {
  const { number: _, end: __, ...opened } = sessionFor(2);
  const open = recordOfVoters([1], { version: 7, sessions: [sessionFor(2)] });
  const end = (how: End | null): Partial<Change> => ({ ends: [{ id: idOf(2), how }] });

  test('ends once, but a silent host can still say that it has left', () => {
    const silent = applied(open, end('silent'));
    expect([refusal(silent, end('silent')), refusal(silent, end('fenced'))]).toStrictEqual(Array(2).fill('does not fit the sessions'));
    expect(applied(silent, end('left')).sessions).toMatchObject([{ end: 'left' }]);
    expect(refusal(open, end(null))).toBe('does not fit the sessions');
    expect(applied(silent, end(null)).sessions).toStrictEqual([]);
  });

  test('is forgotten when many others have ended since, but not that of a voter', () => {
    const sessions = [1, ...Array.from({ length: ENDED_MAX + 1 }, (_, i) => i + 2)].map((ordinal) =>
      sessionFor(ordinal, { number: ordinal, end: 'stopped' }),
    );
    const next = applied(recordOfVoters([1], { version: 100, sessions }), { opens: [{ ...opened, id: idOf(500), name: 'new' }] });
    const left = next.sessions.map(({ name }) => name);
    expect([left.includes('n1'), left.includes('n2'), left.includes('n3')]).toStrictEqual([true, false, true]);
  });
});

describe('the hosts with a recent copy of the data of a service', () => {
  const held: Assignment = { id: idOf(1), lock: 'kuma', slot: 1, slots: 1, request: 1, token: 12 };
  const record = recordOfVoters([1], { version: 12, sessions: [sessionFor(1), sessionFor(2)], assignments: [held] });
  const data = (value: string | null, by: string): Partial<Change> => ({ note: { kind: 'data', name: 'kuma', value, by, sinceS: 1 } });

  test('can only be changed by the present holder of its lock, and by operators', () => {
    const known = applied(record, data('n1 n2', '12'));
    expect(known.notes).toMatchObject([{ kind: 'data', value: 'n1 n2' }]);
    // The last holder was paused, and its request arrives late.
    expect(refusal(known, data('n2', '9'))).toBe('does not fit the notes');
    expect(applied(known, data('n2', 'anna on n2')).notes).toMatchObject([{ value: 'n2' }]);
  });

  test('stay as an operator has chosen them, until one of them has the lock', () => {
    const chosen = applied(record, data('n2', 'anna on n2'));
    expect(refusal(chosen, data('n1', '12'))).toBe('does not fit the notes');
    expect(refusal(chosen, data(null, '12'))).toBe('does not fit the notes');
    const moved = applied(chosen, { locks: [{ lock: 'kuma', slot: 1, holder: { id: idOf(2), slots: 1, request: 1 } }] });
    expect(applied(moved, data('n1 n2', `${moved.version}`)).notes).toMatchObject([{ value: 'n1 n2' }]);
  });
});

describe('the period of a job', () => {
  const held: Assignment = { id: idOf(1), lock: 'backup', slot: 1, slots: 1, request: 1, token: 12 };
  const period = (change: Partial<NoteChange> = {}): Partial<Change> => ({
    note: { kind: 'period', name: 'backup', value: '3600', by: '12', sinceS: 1_790_000_000, ...change },
  });

  test('can only be started by the present holder of its lock', () => {
    const record = recordOfVoters([1], { version: 12, sessions: [sessionFor(1), sessionFor(2)], assignments: [held] });
    expect(applied(record, period()).notes).toMatchObject([{ name: 'backup', by: '12', version: 13 }]);
    // The last holder was fenced, and its request arrives late.
    expect(refusal(record, period({ by: '9' }))).toBe('does not fit the notes');
    expect(refusal(record, period({ name: 'other' }))).toBe('does not fit the notes');
    expect(refusal(applied(record, { ends: [{ id: idOf(1), how: 'silent' }] }), period())).toBe('does not fit the notes');
    const next = { id: idOf(2), slots: 1, request: 1 };
    expect(refusal(record, { ...period(), locks: [{ lock: 'backup', slot: 1, holder: next }] })).toBe('does not fit the notes');
  });

  // With more than 1,024 jobs, the record forgot periods that had not ended, and these jobs ran twice.
  test('is remembered until it is certainly over, and until then, there is no room for others', () => {
    const [HOUR, DAY] = [3600, 86_400];
    const now = 20_000 * DAY;
    const noteOf = (name: string, sinceS: number, lengthS: number): Note => {
      return { kind: 'period', name, value: `${lengthS}`, by: '1', sinceS, version: 1 };
    };
    const withJobs = (notes: readonly Note[]): ClusterRecord =>
      recordOfVoters([1], { version: 12, sessions: [sessionFor(1)], notes, assignments: [held] });
    const daily = Array.from({ length: LIMITS.periodsMax }, (_, i) => noteOf(`daily-${String(i).padStart(4, '0')}`, now, DAY));
    expect(refusal(withJobs(daily), period({ sinceS: now + 2 * DAY }))).toBe('does not fit the notes');
    expect(applied(withJobs(daily), period({ sinceS: now + 3 * DAY })).notes).toHaveLength(1);
    const hourly = daily.map((note) => ({ ...note, value: `${HOUR}` }));
    const next = applied(withJobs([...hourly.slice(1), noteOf('monthly', now, 31 * DAY)]), period({ sinceS: now + 2 * DAY }));
    expect(next.notes.map(({ name }) => name)).toStrictEqual(['backup', 'monthly']);
    // A job that the record knows always fits.
    const known = withJobs([...daily.slice(1), noteOf('backup', now, DAY)]);
    expect(applied(known, period({ sinceS: now + DAY })).notes).toHaveLength(LIMITS.periodsMax);
  });
});

test('notes of operators do not displace periods, and have a limit of their own', () => {
  const note = (i: number): NoteChange => ({ kind: 'stopped', name: `lock-${i}`, value: '', by: 'anna', sinceS: 1 });
  const notes = Array.from({ length: LIMITS.periodsMax }, (_, i) => {
    return { kind: 'period' as const, name: `job-${String(i).padStart(4, '0')}`, value: '60', by: '', sinceS: i, version: 1 };
  });
  let record = recordOfVoters([1], { notes });
  for (let i = 0; i < LIMITS.operatorNotesMax; i++) record = applied(record, { note: note(i) });
  expect(record.notes).toHaveLength(LIMITS.periodsMax + LIMITS.operatorNotesMax);
  expect(refusal(record, { note: note(LIMITS.operatorNotesMax) })).toBe('does not fit the notes');
  expect(applied(record, { note: { ...note(0), value: null } }).notes).toHaveLength(record.notes.length - 1);
});

test('shared values cannot use the space for stopped locks and drained hosts', () => {
  const note = (i: number): NoteChange => ({ kind: 'shared', name: `db-${i}`, value: '', by: '', sinceS: 1 });
  let record = recordOfVoters([1]);
  for (let i = 0; i < LIMITS.sharedNotesMax; i++) record = applied(record, { note: note(i) });
  expect(refusal(record, { note: note(LIMITS.sharedNotesMax) })).toBe('does not fit the notes');
  expect(applied(record, { note: { ...note(0), kind: 'stopped' } }).notes).toHaveLength(LIMITS.sharedNotesMax + 1);
});

test('with any changes, versions step by one, tokens only grow, and no session opens again (I3)', () => {
  const someId = fc.nat(4).map(idOf);
  const someChange: fc.Arbitrary<Change> = fc.record(
    {
      ends: fc.array(fc.record({ id: someId, how: fc.constantFrom(...ENDS, null) }), { maxLength: 2 }),
      opens: fc.array(
        fc.tuple(fc.nat(4), fc.nat(2)).map(([ordinal, process]) => {
          const { number: _, end: __, ...opened } = sessionFor(ordinal, { tag: plainTag(ordinal, process) });
          return opened;
        }),
        { maxLength: 2 },
      ),
      voters: fc.option(
        fc.oneof(
          fc.nat(4).map((ordinal) => ({ kind: 'add', voters: [voterOf(ordinal)] }) as const),
          fc.nat(4).map((ordinal) => ({ kind: 'remove', id: idOf(ordinal) }) as const),
        ),
      ),
      keyId: fc.option(fc.nat(2)),
      patience: somePatienceChange,
      note: fc.option(
        fc.record({
          kind: fc.constantFrom(...NOTE_KINDS),
          name: fc.constantFrom('a', 'b'),
          value: fc.constantFrom('', null),
          by: fc.constant('anna'),
          sinceS: fc.nat(3),
        }),
      ),
      locks: fc.array(
        fc.record({
          lock: fc.constantFrom('a', 'b'),
          slot: fc.integer({ min: 1, max: 3 }),
          begins: fc.option(fc.record({ startS: fc.nat(3), lengthS: fc.constant(1) })),
          holder: fc.option(someId.map((id) => ({ id, slots: 2, request: 1 }))),
        }),
        { maxLength: 2 },
      ),
    },
    { noNullPrototype: true },
  );
  fc.assert(
    fc.property(fc.array(someChange, { maxLength: 30 }), (changes) => {
      let record = recordOfVoters([0, 1, 2]);
      for (const change of changes) {
        const result = applyChange(record, change);
        if (result.kind === 'refused') continue;
        const next = result.record;
        expect(next.version).toBe(record.version + 1);
        expect(next.epoch - record.epoch).toBe(change.voters === null ? 0 : 1);
        expect(Math.abs(next.voters.length - record.voters.length)).toBeLessThanOrEqual(1);
        for (const { lock, slot, token } of record.assignments)
          for (const assignment of next.assignments)
            if (assignment.lock === lock && assignment.slot === slot) expect(assignment.token).toBeGreaterThanOrEqual(token);
        for (const { id, number, end } of next.sessions) {
          const last = record.sessions.find((session) => session.id === id);
          if (end === null) expect(number === next.version || (last?.number === number && last.end === null)).toBe(true);
        }
        for (const { id } of next.voters) expect(isVoter(next, id)).toBe(true);
        record = next;
      }
    }),
  );
});
