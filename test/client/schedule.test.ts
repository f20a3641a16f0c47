// Scheduled jobs: `cluster.schedule`, and the option `tick`.

import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import * as cron from 'node-cron';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { connect as ask } from '../../src/client/http-client.ts';
import { type Cluster, connect, type ScheduledRun } from '../../src/client/index.ts';
import { runCoordinator } from '../../src/client/node-cron.ts';
import { Timetable } from '../../src/client/schedule.ts';
import type { LockPastJson } from '../../src/contract.ts';
import { startedAgent, type TestAgent } from '../support/agent.ts';
import { bundleChild, startChild } from '../support/child.ts';
import { temporaryDir } from '../support/temporary.ts';
import { until } from '../support/until.ts';

function connected(socketPath: string): Cluster {
  const cluster = connect({ socketPath });
  onTestFinished(() => cluster.close());
  return cluster;
}

async function threeAgents(): Promise<readonly TestAgent[]> {
  const agents: TestAgent[] = [];
  for (const name of ['n1', 'n2', 'n3'])
    agents.push(await startedAgent({ name, seeds: agents.map(({ address }) => address), socketPath: join(temporaryDir(), 'q.sock') }));
  await until(() => agents.every((agent) => agent.isQuorate()), 'all three are quorate');
  return agents;
}

async function three(): Promise<readonly Cluster[]> {
  return (await threeAgents()).map(({ socketPath }) => connected(socketPath));
}

test('the next run is not delayed by a clock that was a day ahead', async () => {
  const { now } = Date;
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 86_400_000);
  const runs = new Timetable(1000, 'UTC', undefined).runs(Date.now(), AbortSignal.timeout(4000));
  expect((await runs.next()).value!.atMs).toBeGreaterThan(now() + 80_000_000);
  vi.restoreAllMocks();
  expect((await runs.next()).value!.atMs).toBeLessThanOrEqual(now());
});

test.each([
  ['clean:up', {}, '"clean:up" is not a valid name for a lock'],
  ['clean-up', { timeZone: 'Europe/Berln' }, 'Invalid time zone specified: Europe/Berln'],
  // Otherwise, each host would use its own time zone, and the job could run twice.
  ['clean-up', { timeZone: '' }, 'Invalid time zone specified: '],
  ['clean-up', { endMs: 7_200_000 }, 'endMs is a whole number from 0 to 3600000'],
  ['clean-up', { onError: {} as never }, 'onError is not a function'],
  ['x'.repeat(58), {}, 'is too long for the name of a job'],
])('a job that could never run correctly is rejected at once: %j %j', (name, options, reason) => {
  expect(() => connected('/nowhere/q.sock').schedule(name, '30 3 * * *', () => {}, options)).toThrow(reason);
});

test('an interval with a fraction of a second is rejected, because the agents could not remember its times', () => {
  expect(() => connected('/nowhere/q.sock').schedule('poll', 1500, () => {})).toThrow('a multiple of 1000 ms, not 1500');
});

test('a job that must be killed if it overruns is rejected at once in the first process of a container', () => {
  const pid = Object.getOwnPropertyDescriptor(process, 'pid')!;
  const cluster = connected('/nowhere/q.sock');
  Object.defineProperty(process, 'pid', { value: 1 });
  try {
    expect(() => cluster.schedule('clean-up', '30 3 * * *', () => {}, { overrun: 'kill' })).toThrow('first process of a container');
  } finally {
    Object.defineProperty(process, 'pid', pid);
  }
});

test('a job on a host without an agent is a warning', async () => {
  const warned = new Promise<Error>((resolve) => process.once('warning', resolve));
  connected('/nowhere/q.sock').schedule('clean-up', '30 3 * * *', () => {});
  expect(await warned).toMatchObject({ code: 'QUORATE_WAITS', message: expect.stringContaining('clean-up') });
});

describe('with real agents', () => {
  test('a job runs once at each time, on one of three hosts', async () => {
    const runs: number[] = [];
    // Without `catchUpMs`, a busy machine would miss times.
    const jobs = (await three()).map((cluster) =>
      cluster.schedule('clean-up', 1000, ({ tick }) => void runs.push(tick.getTime()), { catchUpMs: 60_000 }),
    );
    await until(() => runs.length >= 4, 'it ran four times', 20_000);
    await Promise.all(jobs.map((job) => job.stop()));
    expect(runs).toEqual(runs.map((_, i) => runs[0]! + 1000 * i));
  });

  test('times without a run are reported once, and those of other hosts are not', async () => {
    const ticks: number[] = [];
    const errors: string[] = [];
    for (const cluster of await three())
      cluster.schedule(
        'long',
        1000,
        async ({ tick }) => {
          ticks.push(tick.getTime());
          await pause(2500);
        },
        // A busy machine can also miss times before the first run.
        { onError: ({ message }) => Date.parse(message.split(' ').at(-1)!) > ticks[0]! && errors.push(message) },
      );
    await until(() => errors.length >= 3, 'three times are reported', 30_000);
    const missed = ticks.flatMap((at, i) => (i === 0 || at === ticks[i - 1]! + 1000 ? [] : [[ticks[i - 1]! + 1000, at - 1000]]));
    const when = missed.map(([first, last]) => [...new Set([first, last])].map((ms) => new Date(ms!).toISOString()));
    expect(errors).toEqual(
      when.map((all) => `the job long did not run ${all.length === 1 ? 'at' : 'from'} ${all.join(' until ')}`).slice(0, errors.length),
    );
  });

  test('a job that cannot run because its host is cut off is reported, although each time is given up before', async () => {
    const [cut, ...others] = await threeAgents();
    const errors: Error[] = [];
    connected(cut!.socketPath).schedule('backup', 3000, () => {}, { onError: (error) => errors.push(error) });
    await ask(cut!.socketPath).request('POST', '/v1/dev/partition', { drop: others.map(({ name }) => name) });
    await until(() => errors.length > 0, 'this is reported', 30_000);
    expect(errors).toMatchObject([{ code: 'not-quorate', hint: expect.stringContaining('quorate status') }]);
  }, 60_000);

  test.each(['program', 'host'])(
    'a run that ends with its %s is reported at once, by one of the other programs',
    async (failing) => {
      const agents = await threeAgents();
      const file = await bundleChild('job', temporaryDir());
      const said: [number, string][] = [];
      const programs = agents.map(({ socketPath }, i) => {
        const child = startChild(file, [socketPath], { stdio: ['ignore', 'pipe', 'inherit'] });
        child.stdout!.on('data', (text) =>
          said.push(
            ...`${text}`
              .trim()
              .split('\n')
              .map((line): [number, string] => [i, line]),
          ),
        );
        return child;
      });
      const runs = () => said.filter(([, line]) => line === 'runs');
      await until(() => runs().length === 1, 'it runs', 20_000);
      const [[at]] = runs() as [[number, string]];
      const others = agents.filter((_, i) => i !== at);
      // Now the others know that it has started.
      await pause(1500);
      if (failing === 'host')
        await ask(agents[at]!.socketPath).request('POST', '/v1/dev/partition', { drop: others.map(({ name }) => name) });
      programs[at]!.kill('SIGKILL');
      await until(() => runs().length === 2, 'it runs again', 20_000);
      await until(() => said.some(([, line]) => line.includes('was interrupted')), 'this is reported');
      await pause(2500);
      expect(said.filter(([, line]) => line.includes('was interrupted'))).toHaveLength(1);
      const told = await ask((failing === 'host' ? others[0]! : agents[at]!).socketPath).request(
        'GET',
        '/v1/events?type=job-failed&follow=false',
      );
      expect(
        told.body
          .trim()
          .split('\n')
          .map((line) => JSON.parse(line)),
      ).toMatchObject([{ lock: 'backup', member: agents[at]!.name }]);
    },
    60_000,
  );

  test('a run that a stopping agent interrupts is reported once', async () => {
    const agents = await threeAgents();
    const errors: Error[] = [];
    const ran: TestAgent[] = [];
    for (const agent of agents) {
      const job = ({ signal }: ScheduledRun): unknown => (ran.push(agent) === 1 ? pause(1e9, null, { signal }) : null);
      connected(agent.socketPath).schedule('backup', 3000, job, { onError: (error) => errors.push(error) });
    }
    await until(() => ran.length === 1, 'it runs', 20_000);
    await ran[0]!.stop();
    await until(() => ran.length === 3, 'it has run twice more', 20_000);
    // A busy machine can also miss times.
    expect(errors.filter(({ message }) => /lost|interrupted/.test(message))).toMatchObject([
      { code: 'missed', message: expect.stringMatching(/^the job backup of .* was interrupted, because .*n\d stops$/) },
    ]);
  }, 60_000);

  test('the lock is given once for a tick, and not for earlier ones', async () => {
    const [here, there] = (await three()) as [Cluster, Cluster];
    const tick = new Date();
    const ask = (cluster: Cluster, aheadMs: number) =>
      cluster.locks.request('backup', { tick: new Date(tick.getTime() + aheadMs) }, (lock, reason) => reason ?? lock!.name);
    expect(await ask(here, 0)).toBe('backup');
    expect(await ask(there, 0)).toBe('done');
    expect(await ask(there, -1000)).toBe('done');
    expect(await ask(there, 1000)).toBe('backup');
    expect(await here.locks.acquire('backup', { tick })).toBeNull();
  });

  test('a job that was missed runs late, and a new job waits for its next time', async () => {
    const cluster = connected((await startedAgent({ name: 'n1', socketPath: join(temporaryDir(), 'q.sock') })).socketPath);
    const hour = 3_600_000;
    const last = new Date((Math.floor(Date.now() / hour) - 1) * hour);
    await cluster.locks.request('old', { tick: last }, () => {});
    const runs: [string, number][] = [];
    for (const name of ['new', 'old']) cluster.schedule(name, hour, ({ tick }) => void runs.push([name, Number(tick) - Number(last)]));
    await until(() => runs.length > 0, 'one of them has run');
    expect(runs).toEqual([['old', hour]]);
  });

  test('times without a run are reported, although the program ends during the next one', async () => {
    const cluster = connected((await startedAgent({ name: 'n1', socketPath: join(temporaryDir(), 'q.sock') })).socketPath);
    await cluster.locks.request('old', { tick: new Date(Date.now() - 5 * 3_600_000) }, () => {});
    const errors: Error[] = [];
    await new Promise((resolve) => cluster.schedule('old', 3_600_000, resolve, { onError: (error) => errors.push(error) }));
    await cluster.close();
    expect(errors).toMatchObject([{ code: 'missed', message: expect.stringContaining('the job old did not run from') }]);
  });

  test('a job that throws is a warning, its result is shown, and it runs again', async () => {
    const { socketPath } = await startedAgent({ name: 'n1', socketPath: join(temporaryDir(), 'q.sock') });
    const cluster = connected(socketPath);
    const warned = new Promise<Error>((resolve) => process.once('warning', resolve));
    let runCount = 0;
    cluster.schedule('backup', 1000, () => {
      runCount += 1;
      if (runCount === 1) throw new Error('no disk');
    });
    expect(await warned).toMatchObject({
      code: 'QUORATE_JOB_FAILED',
      message: expect.stringMatching(/^the job backup of .* failed: no disk$/),
    });
    await until(() => runCount === 2, 'it runs again');
    const { turns } = JSON.parse((await ask(socketPath).request('GET', '/v1/locks/backup')).body) as LockPastJson;
    expect(turns.at(-1)).toMatchObject({ member: 'n1', exitCode: 1 });
  });

  test('a task of node-cron runs once at each time, on one of three hosts', async () => {
    const runs: number[] = [];
    const tasks = (await three()).map((cluster) =>
      cron.schedule('* * * * * *', ({ date }) => void runs.push(date.getTime()), {
        name: 'clean-up',
        distributed: true,
        runCoordinator: runCoordinator(cluster),
        // Otherwise it reports the end of this test.
        logger: { info() {}, warn() {}, error() {}, debug() {} },
      }),
    );
    await until(() => runs.length >= 4, 'it ran four times', 20_000);
    await Promise.all(tasks.map((task) => task.destroy()));
    expect(runs).toEqual(runs.map((_, i) => runs[0]! + 1000 * i));
  });

  test('a task of node-cron without a name does not run, because it would run on each host', async () => {
    await expect(runCoordinator(connect()).shouldRun(`${crypto.randomUUID()}:2026-12-23T03:00:00.000Z`, 1000)).rejects.toThrow('same name');
  });
});
