// Plays ten years of the manual's scheduled jobs. None may skip a run or be falsely overdue, and a
// missed run has to be reported in time.
//
// @module-tag slow

import { Cron } from 'croner';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { overdueJobProblems } from '../../src/jobs/job-problems.ts';
import { type LockOrJob, periodAt } from '../../src/jobs/period.ts';
import { PeriodicJobs } from '../../src/jobs/periodic-jobs.ts';
import { toAgentRequest } from '../../src/library/locks/agent-lock-source.ts';
import { Timetable } from '../../src/library/scheduled-jobs/timetable.ts';
import { asMonotonic, type ClusterEntry } from '../../src/quorum/index.ts';
import { runOptionsOf } from '../../src/run/run-command.ts';
import { parseCommandLine, run } from '../support/fakes/cli.ts';
import { fakeView } from '../support/fakes/fake-view.ts';
import { examplesOf, shellWords } from '../support/markdown.ts';
import { reachableFrom } from '../support/reachable.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const FROM_MS = Date.UTC(2027, 0);
const UNTIL_MS = Date.UTC(2037, 0);
/** Santiago changes its clocks at midnight, and Lord Howe by half an hour. */
const ZONES = [
  'Europe/Berlin',
  'America/New_York',
  'America/Santiago',
  'Australia/Sydney',
  'Australia/Lord_Howe',
];

interface Start {
  readonly atMs: number;
  readonly request: LockOrJob;
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'], now: FROM_MS });
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

/** An agent's jobs, in a cluster that only remembers the latest entry. */
function newJobs(wallClockMs: () => number) {
  let entries: ClusterEntry[] = [];
  const view = fakeView([], { entries: (namespace) => (namespace === 'period' ? entries : []) });
  const jobs = new PeriodicJobs({
    view: () => view,
    clock: { nowMs: () => asMonotonic(0), wallClockMs },
    command: (command) => {
      if (command.kind === 'entry') entries = [command.entry as ClusterEntry];
    },
    after: () => () => {},
    emit: () => {},
    compareClock: () => null,
    isReleasingJob: () => false,
  });
  return { jobs, view };
}

/** Puts each start through an agent's gate, and returns what went wrong. */
function faultsOf(starts: readonly Start[], reportWithinMs: number): string[] {
  let nowMs = 0;
  const { jobs, view } = newJobs(() => nowMs);
  const isOverdueIn = (ms: number): boolean => overdueJobProblems(view, nowMs + ms).length > 0;

  expect(starts.length).toBeGreaterThanOrEqual(120);
  return starts.flatMap(({ atMs, request: { name, atS, everyS, nextByS } }, i) => {
    nowMs = atMs;
    const faults = [];
    // A run may wait a minute for its lock.
    if (isOverdueIn(MINUTE_MS)) faults.push('falsely overdue');
    if (i > 0 && !isOverdueIn(reportWithinMs)) faults.push('a miss would be reported late');
    const gate = jobs.gateFor(name, periodAt(atS!, everyS!), nextByS);
    // The first attempt only writes the entry.
    gate.tryPass(i + 1);
    if (!gate.tryPass(i + 1)) faults.push('skipped');
    return faults.map((fault) => `${fault}: ${new Date(atMs)}`);
  });
}

/** Expands a field such as `*`, `5` or `1-4`. */
function matches(field: string, value: number): boolean {
  const [first, last = first] = field.split('-').map(Number);
  return field === '*' || (value >= first! && value <= last!);
}

/**
 * When Debian's cron starts a job with a fixed time. If the clocks skip that time, it runs right
 * after the change. If they repeat it, it only runs the first time, which is what `Date` picks.
 */
function cronTimes([minute, hour, day, month, weekday]: readonly string[]): number[] {
  const times = [];
  for (let ms = FROM_MS; ms < UNTIL_MS; ms += DAY_MS) {
    const date = new Date(ms);
    if (!matches(day!, date.getUTCDate()) || !matches(weekday!, date.getUTCDay())) continue;
    if (!matches(month!, date.getUTCMonth() + 1)) continue;
    const at = new Date(
      date.getUTCFullYear(),
      date.getUTCMonth(),
      date.getUTCDate(),
      Number(hour),
      Number(minute),
    );
    const isSkipped = at.getHours() !== Number(hour) || at.getMinutes() !== Number(minute);
    let atMs = at.getTime();
    while (isSkipped && new Date(atMs - 1).getTimezoneOffset() === at.getTimezoneOffset()) {
      atMs -= MINUTE_MS;
    }
    times.push(atMs);
  }
  return times;
}

function cronStarts(lines: readonly string[]): Start[] {
  const starts = lines.map(shellWords).flatMap((words) => {
    const { args } = parseCommandLine(words.slice(words.indexOf('run')));
    return cronTimes(words).map((atMs) => {
      vi.setSystemTime(atMs);
      return { atMs, request: runOptionsOf(args as never).lock! };
    });
  });
  return starts.sort((a, b) => a.atMs - b.atMs);
}

const crontab = examplesOf('run', 'cron')
  .join('')
  .match(/.*quorate run.*/g)!;
const linesOf = (job: string): string[] =>
  crontab.filter((line) => line.includes(`--lock ${job} `));
/** How soon after a missed run each of the manual's jobs has to be overdue. */
const PROMISES_MS = {
  backup: 65 * MINUTE_MS,
  report: 65 * MINUTE_MS,
  invoices: 4 * DAY_MS + 65 * MINUTE_MS,
};

test('every cron line in the manual is played', () => {
  expect(Object.keys(PROMISES_MS).flatMap(linesOf)).toEqual(crontab);
});

test("the help's daily example has the manual's options", async () => {
  const [options] = /--every.* -- /.exec(linesOf('backup')[0]!)!;
  expect((await run(['run', '--help'])).out.replace(/\s+/g, ' ')).toContain(options);
});

describe.each(ZONES)('cron in %s', (zone) => {
  beforeEach(() => {
    vi.stubEnv('TZ', zone);
    expect(Intl.DateTimeFormat().resolvedOptions().timeZone).toBe(zone);
  });

  test.each(Object.entries(PROMISES_MS))('the example %s is run and watched', (job, withinMs) => {
    expect(faultsOf(cronStarts(linesOf(job)), withinMs)).toEqual([]);
  });

  // When cron moves a run out of the skipped hour, the next deadline moves with it.
  test.each(['0 0', '30 1', '15 2'])('the daily example also works at "%s"', (time) => {
    const line = linesOf('backup')[0]!.replace(/^\d+ \d+/, time);
    expect(faultsOf(cronStarts([line]), 125 * MINUTE_MS)).toEqual([]);
  });

  test('by default, a daily job has until the end of the next day', () => {
    const line = '59 23 * * * quorate run --lock late --every 24h -- true';
    expect(faultsOf(cronStarts([line]), 66 * MINUTE_MS)).toEqual([]);
  });
});

test('--every 31d would skip months, which is why the monthly example avoids it', () => {
  const line = linesOf('invoices')[0]!.replace('--every 24h', '--every 31d');
  expect(faultsOf(cronStarts([line]), PROMISES_MS.invoices).join()).toContain('skipped');
});

const schedules = ['library', 'migrate']
  .flatMap((topic) => [
    ...examplesOf(topic, 'js')
      .join('')
      .matchAll(/\)\.schedule\('.*?', '(.*?)'(.*)/g),
  ])
  .map(([, when = '', rest = '']) => ({
    when,
    rest,
    zone: /timeZone: '(.*?)'/.exec(rest)?.[1] ?? 'UTC',
  }));

/** The runs of a program that sleeps until each is due. */
async function libraryStarts(when: string, zone: string): Promise<Start[]> {
  vi.useRealTimers();
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'], now: FROM_MS });
  const timetable = new Timetable(when, zone, undefined);
  const runs = timetable.runs(FROM_MS, new AbortController().signal);
  const starts = [];
  for (;;) {
    const [{ value }] = await Promise.all([runs.next(), vi.runAllTimersAsync()]);
    const { atMs } = value!;
    if (atMs >= UNTIL_MS) return starts;
    const options = { tick: new Date(atMs), nextByMs: timetable.nextDeadlineMs(atMs) };
    starts.push({ atMs: Date.now(), request: toAgentRequest('job', options) });
  }
}

async function checkSchedule(when: string, zone: string): Promise<void> {
  const starts = await libraryStarts(when, zone);
  expect(faultsOf(starts, 5 * MINUTE_MS)).toEqual([]);

  // It runs on the same dates as it would without daylight saving time.
  const dates = starts
    .map(({ atMs }) => atMs)
    .map(new Intl.DateTimeFormat('sv', { timeZone: zone }).format);
  const expected = new Cron(when, { utcOffset: 0 }).nextRuns(dates.length, new Date(dates[0]!));
  expect(dates).toEqual(expected.map((date) => date.toISOString().slice(0, 10)));
}

describe.each(schedules)(
  "the library's example $when",
  { timeout: 300_000 },
  ({ when, rest, zone }) => {
    test('is run and watched', async () => {
      expect(rest).not.toContain('catchUpMs');
      await checkSchedule(when, zone);
    });

    test.each(ZONES.filter((other) => other !== zone))(
      'also works in %s',

      (other) => checkSchedule(when, other),
    );
  },
);

test('an agent forgets a job that the cluster has forgotten', () => {
  const { jobs } = newJobs(Date.now);
  for (const [i, name] of ['first', 'second', 'third'].entries()) {
    jobs.gateFor(name, periodAt(FROM_MS / 1000, 60)).tryPass(i + 1);
  }
  expect(reachableFrom(jobs).get('third')).toBeDefined();
  expect(reachableFrom(jobs).get('first')).toBeUndefined();
});
