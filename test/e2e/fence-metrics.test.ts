// The trace that a fence leaves in the metrics and the log of real agents.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { AgentProcess } from '../support/agents/fleet.ts';
import { newLab } from '../support/agents/lab.ts';

const FENCES = 'quorate_events_total{type="fenced"}';
const LAST_FENCE = 'quorate_last_fence_time_seconds';

async function read(agent: AgentProcess, series: string): Promise<number> {
  const lines = (await agent.get('/metrics')).body.split('\n');
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
}

test('a stall leaves a trace on both sides, and the fence survives a restart', async () => {
  const lab = newLab();
  const [peer, stalled] = await lab.cluster(2);
  const stalledAtS = Date.now() / 1000;
  stalled.sendSignal('SIGSTOP');
  await lab.waitFor(
    'n1 counts the failure',
    async () => (await read(peer, 'quorate_events_total{type="member-failed"}')) > 0,
  );
  expect(await read(peer, 'quorate_missed_probes_total')).toBeGreaterThan(0);

  stalled.sendSignal('SIGCONT');
  await lab.waitFor(
    'n2 reports its fence',
    async () => (await read(stalled, LAST_FENCE)) > stalledAtS,
  );
  expect(await read(stalled, FENCES)).toBeGreaterThan(0);

  await stalled.stop();
  await peer.stop();
  const restarted = await lab.restart(stalled);
  expect(await read(restarted, FENCES)).toBe(0);
  expect(await read(restarted, LAST_FENCE)).toBeGreaterThan(stalledAtS);
  expect(await read(restarted, LAST_FENCE)).toBeLessThan(Date.now() / 1000);
});

test.for([
  ['stop', false],
  ['kill', true],
] as const)('after a %s, the next process reports a fence: %s', async ([end, isFence]) => {
  const lab = newLab();
  const [agent] = await lab.cluster(1);
  await lab.waitFor('the event is stored', () =>
    readFileSync(join(agent.stateDir, 'incidents.ndjson'), 'utf8').includes('"quorate"'),
  );
  await agent[end]();
  const endedAtS = Date.now() / 1000;
  expect((await read(await lab.restart(agent), LAST_FENCE)) > endedAtS).toBe(isFence);
});

test('the debug log says why a host became suspect', async () => {
  const lab = newLab();
  // Without its only voter, nobody can declare n1 failed before n2 suspects it.
  const [voter, peer] = await lab.cluster(2, () => ['--log-level', 'debug']);
  await voter.kill();
  await lab.waitFor('n2 logs the cause', () =>
    /"debug".*"member":"n1","cause":"missed-probes".*"suspicion"/.test(peer.stdout),
  );
});
