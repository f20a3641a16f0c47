// What a mass failure costs one real agent whose list is longer than any fleet that we simulate.
// Light peers spread no news, so the agent has to notice the failure by itself.

import { setTimeout as pause } from 'node:timers/promises';
import { Fleet } from '../../test/support/agents.ts';
import { watchEvents } from '../../test/support/event-watch.ts';
import { LightPeers } from '../../test/support/light-peers.ts';
import { type Build, fleetOptions } from './builds.ts';
import { Comparison } from './comparison.ts';
import { cpuMs, memoryMb } from './usage.ts';

/** Keeps the cost of the start out of the figures. */
const SETTLE_MS = 5000;
const CALM_MS = 10_000;
const WAIT_MS_MAX = 300_000;

export async function longList(builds: readonly Build[], peerCount: number): Promise<void> {
  const table = new Comparison();
  for (const build of builds) {
    const peers = await LightPeers.start({ count: peerCount, peer: (i) => ({ name: nameOf(i) }) });
    const fleet = new Fleet(fleetOptions(build));
    try {
      await killFifth(fleet, peers, (label, sample) => table.add(label, build, sample));
    } finally {
      await fleet.close();
      await peers.close();
    }
  }
  table.print(`one agent among ${peerCount} light peers`);
}

async function killFifth(
  fleet: Fleet,
  peers: LightPeers,
  record: (label: string, sample: number) => void,
): Promise<void> {
  const { addresses } = peers;
  const agent = await fleet.start({ flags: ['--role', 'gossip', '--join', addresses[0]!] });
  const pids = [agent.pid];
  // We follow its events, because polling so long a list would cost it more than the failure does.
  const alive = new Set<string>();
  await watchEvents(agent, {
    push({ event: { type, member = '' } }) {
      if (member === agent.name) return;
      if (type === 'member-joined' || type === 'member-alive') alive.add(member);
      if (type === 'member-suspect') alive.delete(member);
    },
  });
  const untilListed = (indexes: readonly number[]): Promise<void> =>
    fleet.waitFor(
      () => `the agent lists ${indexes.length} peers as alive; it lists ${alive.size}`,
      () => alive.size === indexes.length && indexes.every((i) => alive.has(nameOf(i))),
      WAIT_MS_MAX,
    );
  await untilListed([...addresses.keys()]);
  await pause(SETTLE_MS);

  const cpuAtStartMs = cpuMs(pids);
  await pause(CALM_MS);
  const cpuAtFailureMs = cpuMs(pids);
  record('calm: CPU, % of a core', (100 * (cpuAtFailureMs - cpuAtStartMs)) / CALM_MS);
  record('calm: resident memory, MB', memoryMb(pids, 'VmRSS'));

  const isDead = (index: number): boolean => index % 5 === 4;
  const failedAtMs = performance.now();
  peers.silence(isDead);
  await untilListed([...addresses.keys()].filter((i) => !isDead(i)));
  record('a fifth die: until the list is right, s', (performance.now() - failedAtMs) / 1000);
  record('a fifth die: CPU, s', (cpuMs(pids) - cpuAtFailureMs) / 1000);
  record('peak of resident memory, MB', memoryMb(pids, 'VmHWM'));
}

function nameOf(index: number): string {
  return `peer-${index}`;
}
