// A roll call changes a thousand rows of the member list in one step. These agents and their
// clients are real, because the simulator has no log, no streams and no files.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import type { MembersJson } from '../../src/api-types.ts';
import { type ReportedEvent, watchEvents } from '../support/agents/event-watch.ts';
import type { AgentProcess } from '../support/agents/fleet.ts';
import { newLab } from '../support/agents/lab.ts';
import { LightPeers } from '../support/agents/light-peers.ts';

const PEER_COUNT = 1000;

async function startWebServers(agents: readonly AgentProcess[]): Promise<LightPeers> {
  // Light peers tell no agent about another, so the agents have to meet before the crowd arrives.
  for (const agent of agents) {
    await agent.until(
      'lists the other agents',
      ({ memberCounts }) => memberCounts.alive === agents.length,
    );
  }
  const peers = await LightPeers.start({
    count: PEER_COUNT,
    peer: () => ({ tags: { web: '80' } }),
  });
  onTestFinished(() => peers.close());
  await peers.introduceTo(agents.map(({ bind }) => bind));
  for (const agent of agents) {
    await agent.until(
      'lists every peer',
      ({ memberCounts }) => memberCounts.alive === agents.length + PEER_COUNT,
    );
  }
  return peers;
}

test('a voter keeps its lease and its clients when a thousand hosts go and come back', async () => {
  const lab = newLab({ hasStateInMemory: true });
  const voters = await lab.cluster(3);
  const [voter] = voters;
  const peers = await startWebServers(voters);
  const reported: ReportedEvent[] = [];
  await watchEvents(voter, reported);
  const watch = voter.startCommand(
    'members',
    '--watch',
    '--json',
    '--tag',
    'web',
    '--state',
    'alive',
  );
  const untilWatchLists = (count: number): Promise<void> =>
    lab.waitFor(`the client of watch lists ${count} hosts`, () => {
      const line = watch.stdout.split('\n').at(-2);
      return line !== undefined && JSON.parse(line).members.length === count;
    });
  await untilWatchLists(PEER_COUNT);

  peers.silence(() => true);
  await untilWatchLists(0);
  peers.revive();
  await untilWatchLists(PEER_COUNT);

  const eventsOf = (type: string): ReportedEvent[] =>
    reported.filter(({ event }) => event.type === type);
  await lab.waitFor(
    'every return is reported',
    () => eventsOf('member-alive').length >= PEER_COUNT,
  );
  expect(eventsOf('fenced')).toEqual([]);
  expect(eventsOf('lost')).toEqual([]);
  expect(watch.stderr).toBe('');
});

test('a balancer keeps its file while it is cut off from a thousand hosts, and afterward', async () => {
  const lab = newLab({ hasStateInMemory: true });
  const [voter] = await lab.cluster(1);
  const balancers = ['gossip', 'member'].map((role) =>
    lab.launch({ name: role, flags: ['--role', role, '--join', voter.bind] }),
  );
  await balancers[1]!.untilState('quorate');

  const peers = await startWebServers([voter, ...balancers]);
  // The reload command sees every version of the file, however short-lived.
  const reloadLogs = balancers.map((balancer) => {
    const [path, log] = [lab.newPath('servers'), lab.newPath('reloads')];
    const reload = ['sh', '-c', `wc -l < ${path} >> ${log}`];
    balancer.startCommand(
      'members',
      '--tag',
      'web',
      '--format',
      '{name}',
      '--write',
      path,
      '--',
      ...reload,
    );
    return log;
  });

  const lineCounts = (): string[] => reloadLogs.map((log) => readFileSync(log, 'utf8').trim());
  await lab.waitFor('both files are written', () => !lineCounts().includes(''));

  voter.sendSignal('SIGSTOP');
  peers.ignore(balancers.map(({ bind }) => bind));
  for (const balancer of balancers) {
    await balancer.until(
      'is cut off from every peer',
      ({ isCutOff, memberCounts }) => isCutOff && memberCounts.suspect >= PEER_COUNT,
    );
  }
  voter.sendSignal('SIGCONT');
  peers.ignore([]);
  for (const balancer of balancers) {
    await lab.waitFor(`${balancer.name} trusts its list again`, async () => {
      const list: MembersJson = JSON.parse((await balancer.get('/v1/members?state=suspect')).body);
      return !list.isCutOff && !list.isSettling && list.members.length === 0;
    });
  }

  expect(lineCounts()).toEqual([`${PEER_COUNT}`, `${PEER_COUNT}`]);
});
