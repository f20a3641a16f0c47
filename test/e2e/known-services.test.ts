// The cluster remembers a service until it is retired, whatever happens to its hosts.
//
// @module-tag slow

import { expect, test } from 'vitest';
import type { AgentProcess } from '../support/agents/fleet.ts';
import { newLab } from '../support/agents/lab.ts';
import { serviceJson } from '../support/data/services.ts';

async function isDown(agent: AgentProcess): Promise<boolean> {
  const { problems } = await agent.status();
  return problems.some(({ code, subject }) => code === 'service-failing' && subject === 'web');
}

/** Reports web as a supervisor would that runs for a while, and then shuts down. */
async function superviseAndStop(agent: AgentProcess): Promise<void> {
  await agent.put('/v1/services', { services: [serviceJson()], files: ['web'] });
  await agent.put('/v1/services', { services: [], files: ['web'] });
}

test('a service whose host is gone is down until it is removed, even after a power failure', async () => {
  const lab = newLab();
  const [first, second, third] = await lab.cluster(3);
  await superviseAndStop(third);
  await lab.waitFor('web is down', () => isDown(first));
  await Promise.all([first, second, third].map((agent) => agent.kill()));

  const [survivor, other] = await Promise.all([
    lab.restart(first, { flags: [] }),
    lab.restart(second, { flags: [] }),
  ]);
  for (const agent of [survivor, other]) {
    await lab.waitFor('web is still down', () => isDown(agent));
  }
  expect((await survivor.run('status')).stdout).toContain('web is not running');
  expect((await survivor.run('status', 'web')).stdout).toMatch(/quorate services remove web/);
  expect((await survivor.get('/metrics')).body).toMatch(/service="web",state="failing"/);

  await survivor.post('/v1/locks/state', { name: 'web', state: 'removed', by: 'anna' });
  await lab.waitFor('web is retired', async () => !(await isDown(other)));
  expect(JSON.parse((await other.get('/v1/cluster')).body).services).toEqual([]);
});

test('a service is forgotten once its file is deleted on all running hosts', async () => {
  const lab = newLab();
  const [first, second, third] = await lab.cluster(3);
  for (const agent of [third, second, first]) await superviseAndStop(agent);
  await lab.waitFor('web is down', () => isDown(first));
  await third.stop();

  await first.put('/v1/services', { services: [], files: [] });
  await second.put('/v1/services', { services: [], files: [] });
  await lab.waitFor('web is retired', async () => !(await isDown(first)));
  expect(JSON.parse((await first.get('/v1/cluster')).body).services).toEqual([]);
});
