// The event buffer: how events are numbered, and what a reader gets when it falls behind.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { EventLog, IDS_PER_RUN, type NewEvent } from '../../../src/agent/events/event-log.ts';

function event(member: string): NewEvent {
  return { type: 'member-joined', member, sessionNumber: 1, address: '127.0.0.1:7946', reason: '' };
}

function logWith(count: number, capacity: number, runOrdinal = 3): EventLog {
  const log = new EventLog(runOrdinal, capacity);
  for (let i = 1; i <= count; i++) log.append(event(`n${i}`));
  return log;
}

const base = 3 * IDS_PER_RUN;

describe('ids', () => {
  test('keep increasing across restarts', () => {
    expect(new EventLog(4).lastId).toBeGreaterThan(logWith(5_000, 8).lastId);
  });

  test('stay exact after the maximum number of runs', () => {
    for (const run of [9_007_198, 9_007_199, 2 ** 31, 1_790_000_000_000]) {
      const log = new EventLog(run);
      expect(Number.isSafeInteger(log.lastId + 1_000_000_000)).toBe(true);
      expect(log.append(event('n1')).id).toBe(log.lastId);
    }
    expect(() => new EventLog(-1)).toThrow();
  });
});

describe('a reader', () => {
  test('with id 0 starts at the beginning of this run', () => {
    expect(logWith(3, 8).readAfter(0, 100).lost).toBe(0);
    expect(logWith(20, 8).readAfter(0, 100).lost).toBe(12);
  });

  test('of an empty log gets nothing', () => {
    expect(new EventLog(3, 8).readAfter(0, 10)).toEqual({ lost: 0, events: [] });
    expect(new EventLog(3, 8).readAfter(base + 1, 10)).toEqual({ lost: null, events: [] });
  });
});

test('each reader sees each event once and in order, or is told that it was lost', () => {
  const step = fc.oneof(
    fc.record({
      kind: fc.constantFrom('incident' as const, 'routine' as const),
      count: fc.integer({ min: 1, max: 12 }),
    }),
    fc.record({ kind: fc.constant('read' as const), count: fc.integer({ min: 1, max: 6 }) }),
  );

  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 7 }),
      fc.array(step, { maxLength: 60 }),
      (capacity, steps) => {
        const log = new EventLog(3, capacity);
        let cursor = base;
        let lost = 0;
        const seen: number[] = [];
        const read = (limit: number): number => {
          const slice = log.readAfter(cursor, limit);
          lost += slice.lost ?? Number.NaN;
          for (const logged of slice.events) {
            seen.push(logged.id);
            expect(logged.id).toBe(base + seen.length + lost);
            expect(logged.member).toBe(`n${logged.id - base}`);
          }
          cursor = slice.events.at(-1)?.id ?? cursor;
          return slice.events.length;
        };

        for (const { kind, count } of steps) {
          if (kind === 'read') {
            read(count);
          } else {
            for (let i = 0; i < count; i++) log.append(event(`n${log.lastId + 1 - base}`), 0, kind);
          }
        }
        while (read(4) > 0) {
          // Drain whatever is left.
        }
        expect(seen.length + lost).toBe(log.lastId - base);
        expect(seen).toEqual([...new Set(seen)].sort((a, b) => a - b));
      },
    ),
  );
});

test('the events of gossip-only members only displace each other', () => {
  const log = new EventLog(0, 2);
  log.append({ type: 'member-failed', member: 'n2', reason: '' });
  for (let i = 0; i < 100; i++) {
    log.append({ ...event(`g${i}`), isGossipOnly: true }, 0, 'gossip-only');
  }
  expect(log.readAfter(0, 10)).toMatchObject({ lost: 0, events: [{ member: 'n2' }] });
  expect(log.readAfter(1, 10)).toMatchObject({
    lost: 98,
    events: [{ member: 'g98' }, { member: 'g99' }],
  });
  expect(log.newest(10)).toMatchObject([{ member: 'n2' }]);
});

test('a reader misses nothing when ten thousand members change in one step', () => {
  const log = new EventLog(0);
  for (let step = 0; step < 3; step++) {
    const { lastId } = log;
    for (let i = 0; i < 10_000; i++) log.append(event(`g${i}`), 0, 'gossip-only');
    const { lost, events } = log.readAfter(lastId, 10_000);
    expect(lost).toBe(0);
    expect(events.length).toBe(10_000);
  }
  // One that never reads can't make the log grow.
  expect(log.readAfter(0, 1).lost).toBeGreaterThan(10_000);
});
