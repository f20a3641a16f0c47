// The timeline, which merges related events into one sentence.

import { describe, expect, test } from 'vitest';
import type { LoggedEvent } from '../../../src/agent/index.ts';
import { formatNames, timelineOf } from '../../../src/monitor/overview/timeline.ts';

const START_MS = Date.UTC(2026, 0, 1, 3, 12, 7);
const timeAt = (ms: number): string => new Date(START_MS + ms).toISOString();
type PartialEvent = Partial<LoggedEvent> & Pick<LoggedEvent, 'type'>;
/** The timeline's texts, oldest first. Each event follows the last by 10 ms, unless it sets `s`. */
const timelineTexts = (...events: readonly (PartialEvent & { readonly s?: number })[]): string[] =>
  timelineOf(
    events.map(({ s, ...event }, i) => ({
      id: i,
      occurredAt: timeAt((s ?? 0) * 1000 + 10 * i),
      member: 'h1',
      reason: '',
      ...event,
    })),
  )
    .map(({ text }) => text)
    .reverse();

const lost = (lock: string, member = 'h1'): PartialEvent => ({ type: 'lock-lost', lock, member });
const taken = (lock: string, member: string, previousHolder = 'h1'): PartialEvent => ({
  type: 'lock-acquired',
  lock,
  member,
  previousHolder,
  unheldMs: 4900,
});

describe('the timeline', () => {
  test('shows a takeover of many locks as one line per host', () => {
    const locks = ['s2', 's3', 's4', 's5', 's6', 'web'];
    const events = [
      ...locks.map((lock) => lost(lock)),
      ...locks.map((lock) => taken(lock, lock === 'web' ? 'h2' : 'h3')),
    ];
    expect(timelineTexts({ type: 'member-failed' }, ...events)).toEqual([
      'h1 failed',
      'h3 took over s2 … s6 from h1 within 4.9 s',
      'h2 took over web from h1 within 4.9 s',
    ]);
  });

  test('shows a suspicion only until it is cleared or confirmed', () => {
    expect(timelineTexts({ type: 'member-suspect' })).toEqual(['h1 is suspect']);
    expect(timelineTexts({ type: 'member-suspect' }, { type: 'member-alive' })).toEqual([]);
    expect(
      timelineTexts(
        { type: 'member-suspect' },
        { type: 'member-failed' },
        { type: 'member-alive' },
      ),
    ).toEqual(['h1 failed', 'h1 is back']);
  });

  test('keeps locks that nobody took over', () => {
    expect(timelineTexts(lost('s1'), lost('s2'), taken('s2', 'h2'))).toEqual([
      'h1 lost s1',
      'h2 took over s2 from h1 within 4.9 s',
    ]);
  });

  test('keeps a failover when another follows within a minute', () => {
    const second = [lost('web', 'h2'), taken('web', 'h3', 'h2')].map((event) => ({
      ...event,
      s: 30,
    }));
    expect(timelineTexts(lost('web'), taken('web', 'h2'), ...second)).toEqual([
      'h2 took over web from h1 within 4.9 s',
      'h3 took over web from h2 within 4.9 s',
    ]);
  });

  test('shows a service that moves from host to host, or a job that runs every minute, only once', () => {
    const loop = Array.from({ length: 20 }, (_, i) => [
      { ...taken('web', `h${(i % 3) + 1}`, `h${((i + 2) % 3) + 1}`), s: i },
      { type: 'lock-released' as const, lock: 'web', member: `h${(i % 3) + 1}`, s: i },
    ]).flat();
    expect(timelineTexts(...loop)).toEqual(['h2 released web']);

    const job = Array.from({ length: 20 }, (_, i) => [
      { ...taken('backup', 'h1', 'h1'), s: 60 * i },
      { type: 'lock-released' as const, lock: 'backup', s: 60 * i + 5 },
    ]).flat();
    expect(timelineTexts(...job)).toEqual(['h1 released backup']);

    const ended = {
      type: 'job-failed' as const,
      lock: 'backup',
      reason: 'it exited with code 1',
      s: 1206,
    };
    expect(timelineTexts(...job, ended, { ...ended, s: 1266 })).toEqual([
      'backup failed on h1: it exited with code 1',
    ]);
  });

  test('shows a service that an operator stopped once', () => {
    const events = [
      { type: 'lock-stopped' as const, lock: 'web', reason: 'anna on h1 stopped it' },
      { type: 'lock-released' as const, lock: 'web' },
    ];
    expect(timelineTexts(...events)).toEqual(['web: anna on h1 stopped it']);
  });

  test('shows a host that failed and joined again', () => {
    expect(timelineTexts({ type: 'member-failed' }, { type: 'member-joined', s: 300 })).toEqual([
      'h1 failed',
      'h1 joined',
    ]);
  });

  test('shows a problem of several hosts once', () => {
    const full = { type: 'problem' as const, reason: 'the disk is full' };
    expect(
      timelineTexts(
        { ...full, host: 'h1' },
        { ...full, host: 'h2' },
        { ...full, type: 'problem-resolved', host: 'h2', s: 90 },
      ),
    ).toEqual(['h1 and h2: the disk is full', 'no longer seen: h2: the disk is full']);
  });
});

test('lists of names are sorted by number, and consecutive numbers are a range', () => {
  expect(formatNames(['s10', 's2', 's9'])).toBe('s2, s9 and s10');
  expect(formatNames(['s10', 's8', 's2', 's9'])).toBe('s2 and s8 … s10');
  expect(formatNames(['mail', 'db', 'wiki', 'shop', 'web1', 'web2', 'web3'])).toBe(
    'db, mail, shop, web1 … web3 and wiki',
  );
  expect(formatNames(['e', 'b', 'f', 'd', 'a', 'c'])).toBe('a, b, c, d and 2 more');
});
