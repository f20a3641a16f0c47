// What an idle agent in a cluster of five sends. The kernel counts it, in a network lab.

import { setTimeout as sleep } from 'node:timers/promises';
import { Hosts } from '../../test/support/agents/hosts.ts';
import { netlabObstacle } from '../../test/support/netlab/index.ts';
import { type Build, fleetOptions } from './builds.ts';
import { Comparison } from './comparison.ts';
import { HOST_COUNT } from './member-list.ts';

/** Keeps the cost of starting out of the figures. */
const SETTLE_MS = 10_000;
const IDLE_MS = 20_000;

export async function compareTraffic(builds: readonly Build[]): Promise<void> {
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    process.stderr.write(`traffic can't be measured here: ${obstacle}\n`);
    return;
  }

  const table = new Comparison();
  const agentSeconds = (HOST_COUNT * IDLE_MS) / 1000;
  for (const build of builds) {
    const lab = await Hosts.open(HOST_COUNT, fleetOptions(build));
    try {
      await sleep(SETTLE_MS);
      const before = await sentBy(lab);
      await sleep(IDLE_MS);
      const after = await sentBy(lab);
      table.add(
        'idle: bytes per second, with IP headers',
        build,
        (after.bytes - before.bytes) / agentSeconds,
      );
      table.add('idle: packets per second', build, (after.packets - before.packets) / agentSeconds);
    } finally {
      await lab.close();
    }
  }
  table.print(`sent by each of ${HOST_COUNT} hosts`);
}

async function sentBy({ net }: Hosts): Promise<{ bytes: number; packets: number }> {
  const total = { bytes: 0, packets: 0 };
  for (const { udp, tcp } of (await net.traffic()).sentByHost) {
    total.bytes += udp.bytes + tcp.bytes;
    total.packets += udp.packets + tcp.packets;
  }
  return total;
}
