// Monitored jobs in a simulated cluster: reports to one host, and what the others say about them.

import { expect, test } from 'vitest';
import { Jobs } from '../../src/agent/monitored-jobs.ts';
import { type SimulatedAgent, SimulatedCluster } from '../support/simulated-cluster.ts';

const MINUTE_MS = 60_000;

function jobsOf(agent: SimulatedAgent, key: string | null = null): Jobs {
  return new Jobs({
    key,
    view: () => agent.node,
    command: (command, done) => agent.driver.command(command, done),
    clock: { nowMs: () => agent.nowMs(), bootMs: () => agent.nowMs(), wallClockMs: (instant) => instant },
  });
}

function started() {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(3);
  cluster.pass(20_000);
  const problemsOf = (jobs: Jobs): string[] => jobs.problems().map(({ code, subject }) => `${code} ${subject}`);
  /** The answer of this host to a report, as soon as the voters have decided. */
  const report = async (host: number, text: string): Promise<string> => {
    const result = jobsOf(all[host]!).report(text, true);
    cluster.pass(250);
    const answer = await result;
    return answer.kind === 'refused' ? answer.code : answer.kind;
  };
  return { cluster, all, report, problems: () => all.map((agent) => problemsOf(jobsOf(agent))) };
}

test('every host knows when a job is late, until it reports again', async () => {
  const { cluster, report, problems } = started();
  expect(await report(1, 'backup?every=2m&grace=1m')).toBe('done');
  cluster.pass(3 * MINUTE_MS - 5000);
  expect(problems()).toEqual([[], [], []]);
  cluster.pass(10_000);
  expect(problems()).toEqual([['job-late backup'], ['job-late backup'], ['job-late backup']]);
  // It reports to another host now, and its times are still known.
  expect(await report(2, 'backup')).toBe('done');
  expect(problems()).toEqual([[], [], []]);
  cluster.pass(3 * MINUTE_MS + 5000);
  expect(problems()[0]).toEqual(['job-late backup']);
  expect(await report(0, 'backup/gone')).toBe('done');
  expect(problems()).toEqual([[], [], []]);
});

test('a job that fails is a problem until it succeeds', async () => {
  const { report, problems } = started();
  expect(await report(0, 'backup/3?every=1h')).toBe('done');
  expect(problems()).toEqual([['job-failed backup'], ['job-failed backup'], ['job-failed backup']]);
  await report(0, 'backup/0');
  expect(problems()).toEqual([[], [], []]);
});

test('a host without a majority accepts no report, and says nothing about jobs', async () => {
  const { cluster, all, report, problems } = started();
  await report(0, 'backup?every=1m&grace=1m');
  cluster.cut([all[0]!], all.slice(1));
  cluster.pass(2 * MINUTE_MS + 5000);
  expect(problems()).toEqual([[], ['job-late backup'], ['job-late backup']]);
  expect(await report(0, 'backup')).toBe('not-quorate');
});

test('a device that reports every second does not keep the voters busy', async () => {
  const { cluster, all, report } = started();
  await report(0, 'door?every=1m');
  const { version } = all[0]!.node.record!;
  for (let i = 0; i < 60; i++) {
    void jobsOf(all[i % 3]!).report('door?every=1m', true);
    cluster.pass(1000);
  }
  expect(all[0]!.node.record!.version - version).toBeLessThanOrEqual(10);
  expect(jobsOf(all[0]!).list()[0]!.ageS).toBeLessThan(10);
});

test('two hosts that get the same report at once both accept it', async () => {
  const { cluster, all } = started();
  const results = all.slice(1).map((agent) => jobsOf(agent).report('backup', true));
  cluster.pass(2000);
  expect(await Promise.all(results)).toEqual([{ kind: 'done' }, { kind: 'done' }]);
});

test('the number of jobs is limited', async () => {
  const { report } = started();
  for (let i = 0; i < 128; i++) await report(0, `job-${i}`);
  expect(await report(0, 'one-more')).toBe('invalid');
  expect(await report(0, 'job-5')).toBe('done');
});

test.each([
  ['a b', 'a name has 1 to 64'],
  ['', 'a name has 1 to 64'],
  ['backup/start', 'only an exit code or /gone'],
  ['backup/0/0', 'only an exit code or /gone'],
  ['backup?every=1s', 'every is a time from 1m to 366d'],
  ['backup?evry=1h', 'the only parameters'],
])('the report %j is refused', async (text, reason) => {
  const agent = new SimulatedCluster().addAgent({ name: 'n1' });
  expect(await jobsOf(agent).report(text, true)).toMatchObject({ code: 'invalid', message: expect.stringContaining(reason) });
});

test('clients on other hosts have to send the secret', async () => {
  const { cluster, all } = started();
  const jobs = jobsOf(all[0]!, 'secret-word');
  for (const text of ['backup', 'other-word/backup', 'secret-word'])
    expect(await jobs.report(text, false)).toMatchObject({ kind: 'refused', code: 'invalid' });
  const done = jobs.report('secret-word/backup', false);
  cluster.pass(2000);
  expect(await done).toEqual({ kind: 'done' });
});
