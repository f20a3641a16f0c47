// Which events the agent records.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { NewEvent } from '../../../src/agent/events/event-log.ts';
import { EVENTS_PER_ITERATION, EventRecorder } from '../../../src/agent/events/event-recorder.ts';
import { LockHistory } from '../../../src/agent/events/lock-history.ts';
import type { Logger } from '../../../src/agent/log/log.ts';

/** The recorder of the agent on n1. */
function setup() {
  const history = { earlier: [], earlierIncidents: [], runNumber: 0, append: () => {} };
  const logged: string[] = [];
  const logger = { debug: () => {}, info: (_: unknown, type: string) => logged.push(type) };
  const locks = new LockHistory([], () => 4500);
  const recorder = new EventRecorder(history, locks, logger as unknown as Logger);
  const record = (type: NewEvent['type'], member: string, token: number): void =>
    recorder.record({
      type,
      member,
      isSelf: member === 'n1',
      lock: 'web',
      slot: 1,
      token,
      reason: '',
    });
  return { recorder, locks, logged, record };
}

test("a holder's loss is recorded once, even if a fence follows it", () => {
  const { recorder, record } = setup();
  for (const type of ['lock-acquired', 'lock-lost', 'lock-lost'] as const) record(type, 'n1', 5);
  expect(recorder.counts.get('lock-lost')).toBe(1);
});

test('a job that other hosts run in turn stays out of the log, however long it takes', () => {
  const { locks, logged, record } = setup();
  const first = { member: 'n2', lock: 'web', slot: 1, token: 5, reason: '' };
  locks.track({ ...first, type: 'lock-acquired' }, Date.now() - 60_000);
  record('lock-released', 'n2', 5);
  record('cluster-state-changed', 'n1', 6);
  record('lock-acquired', 'n3', 6);
  expect(logged).toEqual([]);
});

test("this host's own turn is logged, and so is a takeover after a loss", () => {
  const { logged, record } = setup();
  record('lock-acquired', 'n1', 5);
  record('lock-lost', 'n1', 5);
  record('lock-acquired', 'n2', 6);
  expect(logged).toEqual(['lock-acquired', 'lock-lost', 'lock-acquired']);
});

describe('a mass change', () => {
  const NAMES = Array.from({ length: 5000 }, (_, i) => `g${i}`);

  function recordAll() {
    const { recorder, logged } = setup();
    const published: string[] = [];
    recorder.subscribe(({ member }) => published.push(member));
    for (const member of NAMES) recorder.record({ type: 'member-alive', member, reason: '' });
    return { recorder, logged, published };
  }

  test('is logged a slice at a time', async () => {
    const { logged } = recordAll();
    expect(logged).toHaveLength(EVENTS_PER_ITERATION);
    await nextTurn();
    expect(logged).toHaveLength(2 * EVENTS_PER_ITERATION);
  });

  test('is not overtaken by a later event', async () => {
    const { recorder, published } = recordAll();
    recorder.record({ type: 'reconnected', member: 'n1', reason: '' });
    while (published.length <= NAMES.length) await nextTurn();
    expect(published).toEqual([...NAMES, 'n1']);
  });

  test('is logged in full before the agent ends', () => {
    const { recorder, logged } = recordAll();
    recorder.flush();
    expect(logged).toHaveLength(NAMES.length);
  });
});
