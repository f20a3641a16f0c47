// Scheduled jobs: `cluster.schedule` and the `tick` option.

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { locksPath } from '../../../src/client/sockets.ts';
import type { LockHistoryJson } from '../../../src/jobs/job-types.ts';
import { type Cluster, connect, LockError, type ScheduledRun } from '../../../src/library/index.ts';
import { Timetable } from '../../../src/library/scheduled-jobs/timetable.ts';
import { startedAgent, type TestAgent, threeAgents } from '../../support/agents/in-process.ts';
import { startLibraryProgram } from '../../support/agents/library-program.ts';
import { exampleOf } from '../../support/markdown.ts';
import { until } from '../../support/until.ts';

function withoutAgent(): Cluster {
  const cluster = connect({ socketPath: '/nowhere/q.sock' });
  onTestFinished(() => cluster.close());
  return cluster;
}

// Its runs used to be skipped in silence, as repeats of the first schedule's.
test('a job cannot have a second schedule', () => {
  const cluster = withoutAgent();
  const morning = cluster.schedule('sync', '0 9 * * *', () => {});
  const addEvening = () => cluster.schedule('sync', '30 17 * * *', () => {});
  expect(addEvening).toThrow('already has a schedule');
  morning.stop();
  addEvening();
});

test('the next run is not delayed by a clock that was a day ahead', async () => {
  const { now } = Date;
  onTestFinished(() => {
    vi.restoreAllMocks();
  });
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 86_400_000);
  const runs = new Timetable(1000, 'UTC', undefined).runs(Date.now(), AbortSignal.timeout(30_000));
  expect((await runs.next()).value!.atMs).toBeGreaterThan(now() + 80_000_000);
  vi.restoreAllMocks();
  expect((await runs.next()).value!.atMs).toBeLessThanOrEqual(now());
});

test.each([
  ['clean up', {}, '"clean up" is not a valid name for a lock'],
  ['clean-up', { timeZone: 'Europe/Berln' }, 'Invalid time zone specified: Europe/Berln'],
  // Otherwise, each host would use its own time zone, and the job could run twice.
  ['clean-up', { timeZone: '' }, 'Invalid time zone specified: '],
  ['clean-up', { graceMs: 7_200_000 }, 'graceMs must be a whole number from 0 to 3600000'],
  ['clean-up', { onError: {} as never }, 'onError is not a function'],
  ['x'.repeat(57), {}, 'is too long for a job name'],
])('a job that could never run correctly is rejected at once: %j %j', (name, options, reason) => {
  expect(() => withoutAgent().schedule(name, '30 3 * * *', () => {}, options)).toThrow(reason);
});

test('an interval with a fraction of a second is rejected, because agents store whole seconds', () => {
  expect(() => withoutAgent().schedule('poll', 1500, () => {})).toThrow(
    'a multiple of 1000 ms, not 1500',
  );
});

describe('the first Monday of the month, as in `quorate help migrate`', () => {
  const daysInMarch2027 = (when: string): number[] => {
    const { next } = new Timetable(when, 'UTC', undefined);
    const days: number[] = [];
    for (let ms = next(Date.parse('2027-03-01')); ms < Date.parse('2027-04-01'); ms = next(ms)) {
      days.push(new Date(ms).getUTCDate());
    }
    return days;
  };

  test("node-cron's expression matches the first seven days and every Monday", () => {
    expect(daysInMarch2027('0 9 1-7 * 1')).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 15, 22, 29]);
  });

  test("the manual's expression matches only the first Monday", () => {
    const [, when] = /'invoices', '(.*?)'/.exec(exampleOf('migrate', '// first-monday.js'))!;
    const { next, previous } = new Timetable(when!, 'UTC', undefined);
    expect(daysInMarch2027(when!)).toEqual([1]);
    expect(next(Date.parse('2027-04-01'))).toBe(Date.parse('2027-04-05T09:00Z'));
    expect(previous(Date.parse('2027-05-01'))).toBe(Date.parse('2027-04-05T09:00Z'));
  });
});

test('a job that must be killed if it overruns is rejected at once in the first process of a container', () => {
  const pid = Object.getOwnPropertyDescriptor(process, 'pid')!;
  const cluster = withoutAgent();
  Object.defineProperty(process, 'pid', { value: 1 });
  try {
    expect(() => cluster.schedule('clean-up', '30 3 * * *', () => {}, { overrun: 'kill' })).toThrow(
      'first process of a container',
    );
  } finally {
    Object.defineProperty(process, 'pid', pid);
  }
});

test('a job on a host without an agent emits a warning', async () => {
  const warned = new Promise<Error>((resolve) => process.once('warning', resolve));
  withoutAgent().schedule('clean-up', '30 3 * * *', () => {});
  expect(await warned).toMatchObject({
    code: 'QUORATE_WAITS',
    message: expect.stringContaining('clean-up'),
  });
});

describe('with real agents', () => {
  test('a job runs once per tick, on one of three hosts', { tags: 'slow' }, async () => {
    const runs: number[] = [];
    // Without `catchUpMs`, a busy machine would miss ticks.
    const jobs = (await threeAgents()).map(({ cluster }) =>
      cluster.schedule(
        'clean-up',
        1000,
        ({ tick }) => {
          runs.push(tick.getTime());
        },
        {
          catchUpMs: 60_000,
        },
      ),
    );
    await until(() => runs.length >= 4, 'it ran four times', 20_000);

    for (const job of jobs) job.stop();
    expect(runs).toEqual(runs.map((_, i) => runs[0]! + 1000 * i));
  });

  test('missed ticks are reported once, and ticks that ran on other hosts are not', {
    tags: 'slow',
  }, async () => {
    const ticks: number[] = [];
    const errors: string[] = [];
    for (const { cluster } of await threeAgents()) {
      cluster.schedule(
        'long',
        1000,
        async ({ tick }) => {
          ticks.push(tick.getTime());
          await sleep(2500);
        },
        // A busy machine may also miss ticks before the first run.
        {
          onError: ({ message }) =>
            Date.parse(message.split(' ').at(-1)!) > ticks[0]! && errors.push(message),
        },
      );
    }
    await until(() => errors.length >= 3, 'three times are reported', 50_000);

    const missed = ticks
      .map((at, i) =>
        i === 0 || at === ticks[i - 1]! + 1000 ? null : [ticks[i - 1]! + 1000, at - 1000],
      )
      .filter((gap) => gap !== null);
    const when = missed.map(([first, last]) =>
      [...new Set([first, last])].map((ms) => new Date(ms!).toISOString()),
    );
    expect(errors).toEqual(
      when
        .map(
          (all) =>
            `the job long did not run ${all.length === 1 ? 'at' : 'from'} ${all.join(' until ')}`,
        )
        .slice(0, errors.length),
    );
  });

  test('a job that cannot run because its host is cut off is reported, even though each tick expires', {
    tags: 'slow',
  }, async () => {
    const [cut, ...others] = await threeAgents();
    const errors: Error[] = [];
    cut.cluster.schedule('backup', 3000, () => {}, { onError: (error) => errors.push(error) });
    await cut.cutOffFrom(others);
    // A tick that falls right on the cut, or that a busy machine misses, is reported as well.
    const outages = (): Error[] => errors.filter((error) => !(error instanceof LockError));
    await until(() => outages().length > 0, 'this is reported', 30_000);
    expect(outages()).toMatchObject([
      { code: 'not-quorate', hint: expect.stringContaining('quorate status') },
    ]);
  });

  test.each(['program', 'host'])(
    'a run that dies with its %s is reported at once by one of the other programs',
    { tags: 'slow' },
    async (failing) => {
      const agents = await threeAgents();
      const code = `cluster.schedule('backup', 6000, () => { say('runs'); return pause(1e9); }, { onError: ({ message }) => say(message) });`;
      const programs = await Promise.all(
        agents.map(({ socketPath }) => startLibraryProgram(socketPath, code)),
      );
      const countOf = (line: RegExp): number =>
        programs.flatMap(({ output }) => output().match(line) ?? []).length;
      await until(() => countOf(/^runs$/gm) === 1, 'it runs', 20_000);

      const holderIndex = programs.findIndex(({ output }) => /^runs$/m.test(output()));
      const holder = agents[holderIndex]!;
      const others = agents.filter((agent) => agent !== holder);
      // Now the others know that it has started.
      await sleep(1500);
      if (failing === 'host') await holder.cutOffFrom(others);
      programs[holderIndex]!.child.kill('SIGKILL');
      await until(() => countOf(/^runs$/gm) === 2, 'it runs again', 20_000);
      await until(() => countOf(/was interrupted/g) > 0, 'this is reported');

      await sleep(2500);
      expect(countOf(/was interrupted/g)).toBe(1);
      const { api } = failing === 'host' ? others[0]! : holder;
      const { body } = await api.request('GET', '/v1/events?type=job-failed&follow=false');
      // A second event would be a second line, which is not valid JSON.
      expect(JSON.parse(body)).toMatchObject({ lock: 'backup', member: holder.name });
      // The lock that picked the reporter is no job, and no business of the operator's.
      expect((await api.request('GET', '/v1/locks')).body).toContain(':failed:backup');
      expect((await api.request('GET', '/v1/overview')).body).not.toContain(':failed:backup');
    },
  );

  test('a run that a stopping agent interrupts is reported once', { tags: 'slow' }, async () => {
    const agents = await threeAgents();
    const errors: Error[] = [];
    const ran: TestAgent[] = [];
    for (const agent of agents) {
      const job = ({ signal }: ScheduledRun): unknown =>
        ran.push(agent) === 1 ? sleep(1e9, null, { signal }) : null;
      agent.cluster.schedule('backup', 3000, job, { onError: (error) => errors.push(error) });
    }
    await until(() => ran.length === 1, 'it runs', 20_000);

    await ran[0]!.stop();
    await until(() => ran.length === 3, 'it has run twice more', 20_000);
    // A busy machine may also miss ticks.
    expect(errors.filter(({ message }) => /lost|interrupted/.test(message))).toMatchObject([
      {
        code: 'missed',
        message: expect.stringMatching(
          /^the job backup of .* was interrupted, because .*n\d is shutting down$/,
        ),
      },
    ]);
  });

  test('the lock is granted once per tick, and not for earlier ticks', {
    tags: 'slow',
  }, async () => {
    const [{ cluster: here }, { cluster: there }] = await threeAgents();
    const tick = new Date();
    const requestTick = (cluster: Cluster, aheadMs: number) =>
      cluster.locks.request(
        'backup',
        { tick: new Date(tick.getTime() + aheadMs) },
        (lock, reason) => reason ?? lock!.name,
      );
    expect(await requestTick(here, 0)).toBe('backup');
    expect(await requestTick(there, 0)).toBe('done');
    expect(await requestTick(there, -1000)).toBe('done');
    expect(await requestTick(there, 1000)).toBe('backup');
    expect(await here.locks.acquire('backup', { tick })).toBeNull();
  });

  test("the applications' socket allows a long graceMs", async () => {
    const { socketPath } = await startedAgent();
    await using cluster = connect({ socketPath: locksPath(socketPath) });
    const onError = vi.fn();
    await new Promise((resolve) =>
      cluster.schedule('poll', 1000, resolve, { graceMs: 60_000, onError }),
    );
    expect(onError).not.toHaveBeenCalled();
  });

  test('a job that was missed runs late, and a new job waits for its next time', async () => {
    const { cluster } = await startedAgent();
    const hour = 3_600_000;
    const last = new Date((Math.floor(Date.now() / hour) - 1) * hour);
    await cluster.locks.request('old', { tick: last }, () => {});
    const runs: [string, number][] = [];
    for (const name of ['new', 'old']) {
      cluster.schedule(name, hour, ({ tick }) => {
        runs.push([name, Number(tick) - Number(last)]);
      });
    }
    await until(() => runs.length > 0, 'one of them has run');
    expect(runs).toEqual([['old', hour]]);
  });

  test('missed ticks are reported even if the program exits during the next run', async () => {
    const { cluster } = await startedAgent();
    await cluster.locks.request('old', { tick: new Date(Date.now() - 5 * 3_600_000) }, () => {});
    const errors: Error[] = [];
    await new Promise((resolve) =>
      cluster.schedule('old', 3_600_000, resolve, { onError: (error) => errors.push(error) }),
    );
    await cluster.close();
    expect(errors).toMatchObject([
      { code: 'missed', message: expect.stringContaining('the job old did not run from') },
    ]);
  });

  test('a job that throws emits a warning, has its result recorded, and runs again', async () => {
    const { cluster, api } = await startedAgent();
    const warnings: Error[] = [];
    const onWarning = (warning: Error & { code?: string }): void => {
      // A busy machine may also miss ticks.
      if (warning.code !== 'QUORATE_JOB_MISSED') warnings.push(warning);
    };

    process.on('warning', onWarning);
    onTestFinished(() => {
      process.off('warning', onWarning);
    });
    let runCount = 0;
    cluster.schedule('backup', 1000, () => {
      runCount += 1;
      if (runCount === 1) throw new Error('no disk');
    });
    await until(() => warnings.length > 0, 'it has failed', 30_000);
    expect(warnings[0]).toMatchObject({
      code: 'QUORATE_JOB_FAILED',
      message: expect.stringMatching(/^the job backup of .* failed: no disk$/),
    });
    await until(() => runCount === 2, 'it runs again');

    const { turns } = JSON.parse(
      (await api.request('GET', '/v1/locks/backup')).body,
    ) as LockHistoryJson;
    expect(turns.at(-1)).toMatchObject({ member: 'n1', exitCode: 1 });
  });
});
