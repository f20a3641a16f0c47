// Invariant I8 with real agents: replaying all recorded packets changes nothing and extends no lease.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type AgentProcess, type Fleet, freePort } from '../support/agents.ts';
import { newKeyFile } from '../support/key-file.ts';
import { newLab } from '../support/lab.ts';

const wiretap = join(import.meta.dirname, '..', 'support', 'children', 'wiretap.mjs');

test('replayed packets of earlier runs change nothing after a restart', async () => {
  const lab = newLab();
  const { agents, tap, restart } = await tappedCluster(lab, 3);
  const [n1, n2] = agents as [AgentProcess, AgentProcess, AgentProcess];
  // The recording contains commands of operators, too.
  expect((await lab.run(['voters', 'remove', 'n3', '--socket', n1.socketPath])).code).toBe(0);
  await lab.waitFor('n3 votes no more', async () => (await n1.status()).record?.voters.length === 2);
  expect((await lab.run(['voters', 'add', 'n3', '--socket', n2.socketPath])).code).toBe(0);
  await lab.waitFor('n3 votes again', async () => (await n1.status()).record?.voters.length === 3);
  expect((await lab.run(['beat', 'backup', '--socket', n1.socketPath, '--', 'true'])).code).toBe(0);

  tap.send(['backup', '127.', 'default']);
  expect(await once(tap, 'message')).toEqual([{ read: [] }, undefined]);

  // Restart the agents one after the other, so that none of them remembers any sender of the recorded packets.
  const again: AgentProcess[] = [];
  for (const agent of agents) {
    await agent.stop();
    again.push(await restart(agent));
    await lab.waitFor('all can lose one', async () => (await Promise.all(again.map(canLoseOne))).every(Boolean), 60_000);
  }
  const before = await Promise.all(again.map(standing));
  const lastIds = await Promise.all(again.map(async (agent) => (await agent.events()).at(-1)!.id));
  for (let i = 0; i < 3; i++) expect(await play(tap)).toBeGreaterThan(100);
  expect(await Promise.all(again.map(standing))).toEqual(before);
  for (const [i, agent] of again.entries()) expect((await agent.events()).filter(({ id }) => id > lastIds[i]!)).toEqual([]);

  const [survivor, ...others] = again as [AgentProcess, AgentProcess, AgentProcess];
  await Promise.all(others.map((agent) => agent.kill()));
  await lab.waitFor('the survivor is fenced, whatever it hears', async () => {
    await play(tap);
    return (await survivor.status()).standing === 'fenced';
  });
  for (let i = 0; i < 5; i++) {
    await play(tap);
    expect((await survivor.status()).standing).toBe('fenced');
  }
}, 240_000);

/** Agents that only know the addresses of a proxy, which records all packets. */
async function tappedCluster(
  lab: Fleet,
  count: number,
): Promise<{ agents: AgentProcess[]; tap: ChildProcess; restart(agent: AgentProcess): Promise<AgentProcess> }> {
  const key = newKeyFile();
  const places = await Promise.all(
    Array.from({ length: count }, async () => {
      const [real, shown] = [lab.address(), lab.address()];
      return { real: `${real}:${await freePort(real)}`, shown: `${shown}:${await freePort(shown)}` };
    }),
  );
  const tap = fork(
    wiretap,
    places.map(({ real, shown }) => `${real}=${shown}`),
  );
  onTestFinished(() => void tap.kill());
  await once(tap, 'message');
  const launch = (i: number, stateDir?: string): Promise<AgentProcess> => {
    const flags = i === 0 && stateDir === undefined ? ['--dev'] : ['--join', places[i === 0 ? 1 : 0]!.shown];
    const { real, shown } = places[i]!;
    return lab.start({
      name: `n${i + 1}`,
      bind: real,
      flags: [...flags, '--advertise', shown, '--key-file', key],
      ...(stateDir !== undefined && { stateDir }),
    });
  };
  const agents: AgentProcess[] = [];
  for (let i = 0; i < count; i++) agents.push(await launch(i));
  await lab.waitFor('all vote', async () => (await agents[0]!.status()).record?.voters.length === count, 60_000);
  return { agents, tap, restart: (agent) => launch(Number(agent.name.slice(1)) - 1, agent.stateDir) };
}

/** Replays all recorded packets and requests, and returns their number. */
async function play(tap: ChildProcess): Promise<number> {
  tap.send('play');
  const [{ played }] = (await once(tap, 'message')) as [{ readonly played: number }];
  return played;
}

async function canLoseOne(agent: AgentProcess): Promise<boolean> {
  const { standing, quorum } = await agent.status();
  return standing === 'quorate' && quorum?.canLose === 1;
}

/** The state that must not change. Ages and counters are omitted. */
async function standing(agent: AgentProcess): Promise<unknown> {
  const { sessionNumber, standing: own, record, leader, ...status } = await agent.status();
  // This problem depends on the load of the machine, and not on packets.
  const problems = status.problems.filter(({ code }) => code !== 'runs-late');
  const members = (await agent.members()).map((one) => [one.name, one.id, one.state, one.sessionNumber, one.address]);
  return { sessionNumber, own, version: record?.version, voters: record?.voters.map(({ name }) => name), leader, problems, members };
}
