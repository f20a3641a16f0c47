// A job stops running on a real agent. Instead of waiting for its deadline, we set the clock ahead.
//
// @module-tag slow

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { lastRuns } from '../../src/jobs/last-run.ts';
import { Timetable } from '../../src/library/scheduled-jobs/timetable.ts';
import { startedAgent } from '../support/agents/in-process.ts';
import { PLAIN_TERMINAL, run } from '../support/fakes/cli.ts';
import { runThirdParty } from '../support/programs/third-party.ts';
import { root } from '../support/root.ts';
import { temporaryDir } from '../support/temporary.ts';
import { until } from '../support/until.ts';

const { now } = Date;
const DAILY = '--every 24h --next-within 25h';

afterEach(() => {
  vi.restoreAllMocks();
});

function setClockAhead(hours: number): void {
  vi.spyOn(Date, 'now').mockImplementation(() => now() + hours * 3_600_000);
}

async function setup() {
  const agent = await startedAgent();
  const context = {
    ...PLAIN_TERMINAL,
    env: { ...PLAIN_TERMINAL.env, QUORATE_SOCKET: agent.socketPath },
  };
  const quorate = async (line: string) => (await run(line, context)).out.replace(/\s+/g, ' ');
  const backup = async (options = DAILY, program = '/bin/true') => {
    await quorate(`run --lock backup ${options} -- ${program}`);
    await until(() => typeof lastRuns(agent.handle.view)[0]?.result === 'number', 'it has ended');
  };
  const problems = async () =>
    (await agent.api.status()).problems
      .filter(({ code }) => code.startsWith('job-'))
      .map(({ code, subject }) => `${code} ${subject}`);
  /** Like cron, this has no terminal. */
  const cron = (program: string) =>
    run(`run --lock backup ${DAILY} --if-free -- ${program}`, { env: context.env });
  return { ...agent, quorate, backup, cron, problems };
}

async function afterMissedBackup(options?: string, program?: string) {
  const agent = await setup();
  await agent.backup(options, program);
  expect(await agent.problems()).not.toContain('job-overdue backup');
  setClockAhead(27);
  return agent;
}

test('status shows an overdue job in its headline, and first in its list', async () => {
  const { quorate } = await afterMissedBackup();
  await quorate('run --lock archive --every 24h -- /bin/true');
  expect(JSON.parse(await quorate('status --json')).title).toBe('backup is overdue');
  expect(await quorate('status')).toMatch(/backup overdue n1 1d ago archive/);
});

test("the page's row says that a job is overdue, and when it really started", async () => {
  const { api } = await afterMissedBackup();
  const overview = () => api.requestJson('GET', '/v1/overview');
  await until(async () => (await overview()).work[0]?.state === 'done', 'its lock is free');
  const { work, jobs } = await overview();
  expect(work).toMatchObject([{ note: 'overdue: last started', forMs: jobs[0]!.ageMs }]);
});

test('status NAME says how to retire an overdue job', async () => {
  const { quorate } = await afterMissedBackup();
  expect(await quorate('status backup')).toMatch(/backup is overdue.*quorate locks forget backup/);
});

test.each([`run --lock backup ${DAILY} -- /bin/true`, 'stop backup', 'locks forget backup'])(
  'a job is no longer overdue after: quorate %s',
  async (line) => {
    const { quorate, problems } = await afterMissedBackup();
    expect(await problems()).toEqual(['job-overdue backup']);
    await quorate(line);
    await until(async () => (await problems()).length === 0, 'the problem has ended');
  },
);

test('a job whose script is missing stays overdue, and can still run in this period', async () => {
  const { backup, problems } = await afterMissedBackup();
  await backup(`${DAILY} --if-free`, '/missing');
  expect(await problems()).toEqual(['job-overdue backup']);
  await backup();
  expect(await problems()).toEqual([]);
});

test('a new job whose script is not executable has failed', async () => {
  const { cron, quorate } = await setup();
  await cron('/etc/passwd');
  expect(await quorate('status backup')).toContain('code 126 (not executable)');
});

test('a new job that could not be executed can still run in this period', async () => {
  const { backup, cron, problems } = await setup();
  await cron('/etc/passwd');
  await backup();
  expect(await problems()).toEqual([]);
});

test('an overdue job does not hide that its last run failed', async () => {
  const { problems } = await afterMissedBackup(DAILY, '/bin/false');
  expect(await problems()).toEqual(['job-failed backup', 'job-overdue backup']);
});

test('--next-within 0s sets no deadline', async () => {
  const { problems } = await afterMissedBackup('--every 1h --next-within 0s');
  expect(await problems()).toEqual([]);
});

test.each([
  ['--next-within 25h', 'needs --every'],
  ['--every 24h --next-within 1h', 'cannot be shorter'],
  ['--every 24h --next-within 99999d', 'out of range'],
  ['--every 24h --next-within soon', 'not a time'],
])('run rejects %s', async (options, reason) => {
  const result = await run(`run --lock backup ${options} -- /bin/true`);
  expect(result).toMatchObject({ code: 64, err: expect.stringContaining(reason) });
});

test('a library job that hangs is overdue, but a request with a tick is not', async () => {
  const { cluster, problems } = await setup();
  await cluster.locks.request('manual', { tick: new Date() }, () => {});
  const finish = await new Promise<(value: null) => void>((started) => {
    cluster.schedule('clean-up', 1000, () => new Promise(started), { onError: () => {} });
  });
  setClockAhead(0.1);
  const found = await problems();
  const closing = cluster.close();
  finish(null);
  await closing;
  expect(found).toEqual(['job-overdue clean-up']);
});

test("catchUpMs extends a library job's deadline", () => {
  expect(new Timetable(60_000, 'UTC', 5000).nextDeadlineMs(0)).toBe(65_000);
});

test('the last run of a schedule sets no deadline', () => {
  const timetable = new Timetable('2200-01-01T00:00:00', 'UTC', undefined);
  expect(timetable.nextDeadlineMs(Date.UTC(2200, 0))).toBe(0);
});

test('the shipped Prometheus rules fire for an overdue job', { tags: 'promtool' }, async () => {
  const { api } = await afterMissedBackup();
  const { body } = await api.request('GET', '/metrics');
  const samples = [...body.matchAll(/^(quorate_\S+) (\d+)$/gm)];
  const scraped = {
    interval: '1m',
    input_series: samples.map(([, series, value]) => ({ series, values: `${value}x5` })),
    promql_expr_test: [
      {
        expr: 'count(ALERTS{alertstate="firing", code="job-overdue", subject="backup"})',
        eval_time: '5m',
        exp_samples: [{ labels: '{}', value: 1 }],
      },
    ],
  };

  const rules = join(root, 'src/agent/host/usr/share/quorate/prometheus-alerts.yml');
  const path = join(temporaryDir(), 'test.yml');
  writeFileSync(path, JSON.stringify({ rule_files: [rules], tests: [scraped] }));
  expect(runThirdParty('promtool', ['test', 'rules', path])).toMatchObject({ status: 0 });
});

test("dismissing a failure as its hint says keeps the job's period and deadline", async () => {
  const { api, backup, quorate, problems } = await setup();
  await backup('--every 31d --next-within 32d', '/bin/false');
  const { hint } = (await api.status()).problems.find(({ code }) => code === 'job-failed')!;
  await quorate(hint.split('To dismiss this: quorate ')[1]!);
  expect(await problems()).toEqual([]);
  await quorate('run --lock backup --every 31d --if-free -- /bin/false');
  setClockAhead(33 * 24);
  expect(await problems()).toEqual(['job-overdue backup']);
});
