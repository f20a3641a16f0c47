// A cron job and a device without an agent, monitored by three real agents.

import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { AgentProcess } from '../../support/agents.ts';
import { newLab } from '../../support/lab.ts';

const KEY = 'a-word-of-theirs';

test('all hosts show a failed job, also after a restart of the whole cluster', async () => {
  const lab = newLab();
  const keyFile = lab.path('beats-key');
  writeFileSync(keyFile, `${KEY}\n`, { mode: 0o600 });
  const flagsFor = (host: string): string[] => ['--http', `${host}:7947`, '--beats-key', keyFile];
  const agents = await lab.cluster(3, flagsFor);
  const failed = async (agent: AgentProcess): Promise<string[]> =>
    (await agent.status()).problems.flatMap(({ code, subject }) => (code === 'job-failed' ? [subject!] : []));

  const missing = await agents[1].run('beat', 'backup', '--', '/nix/backup');
  expect([missing.code, missing.stderr]).toEqual([127, expect.stringContaining("cannot run '/nix/backup': there is no file /nix/backup")]);
  const job = await agents[1].run('beat', 'backup', '--every', '1h', '--', 'sh', '-c', 'echo done; exit 7');
  expect(job).toMatchObject({ code: 7, stdout: 'done\n' });
  expect((await fetch(`http://${agents[2].host}:7947/ping/${KEY}/sensor/1?every=5m`)).status).toBe(200);
  expect((await fetch(`http://${agents[2].host}:7947/ping/sensor`)).status).toBe(400);
  await lab.waitFor('all show both', async () => {
    return (await Promise.all(agents.map(failed))).every((names) => names.toSorted().join() === 'backup,sensor');
  });

  await Promise.all(agents.map((agent) => agent.kill()));
  const again = await Promise.all(agents.map((agent) => lab.restart(agent, { flags: flagsFor(agent.host) })));
  await lab.waitFor('they still know', async () => (await failed(again[0]!)).length === 2);
  expect((await again[2]!.run('beat', 'backup', '--gone')).code).toBe(0);
  await fetch(`http://${agents[0].host}:7947/ping/${KEY}/sensor`);
  await lab.waitFor('nothing is wrong', async () => (await failed(again[1]!)).length === 0);
});
