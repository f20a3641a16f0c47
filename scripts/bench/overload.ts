// How soon a cluster that is short of CPU is whole again after a network outage. "Whole" means that
// every host has its lease, and lists all hosts as alive.

import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { measureOutage, type Outage } from '../../test/simulator/overload.ts';
import { range } from '../../test/simulator/scenes/simulation.ts';
import { Hosts } from '../../test/support/agents/hosts.ts';
import { netlabObstacle } from '../../test/support/netlab/index.ts';
import { type Build, fleetOptions } from './builds.ts';
import { Comparison } from './comparison.ts';
import { say } from './say.ts';

const OUTAGE_MS = 8000;
/** A new agent spends a third of its CPU time in V8's compiler, so it isn't calm yet. */
const WARM_UP_MS = 60_000;
const SETTLE_MS = 5000;
const GIVE_UP_MS = 60_000;
/** Asking costs the agents CPU time too. */
const POLL_MS = 500;

const SIMULATED: readonly (Omit<Outage, 'seed'> & { readonly runs: number })[] = [
  { hosts: 50, datagramMs: 2, outageMs: 1500, runs: 5 },
  { hosts: 50, datagramMs: 2, outageMs: OUTAGE_MS, runs: 3 },
  { hosts: 50, datagramMs: 0.2, outageMs: OUTAGE_MS, runs: 3 },
  { hosts: 100, datagramMs: 0.2, outageMs: OUTAGE_MS, runs: 1 },
  { hosts: 300, datagramMs: 0.2, outageMs: OUTAGE_MS, runs: 1 },
];

export function simulatedOverload(): void {
  for (const { runs, ...outage } of SIMULATED) {
    const all = range(1, runs + 1).map((seed) => measureOutage({ ...outage, seed }));
    const { hosts, datagramMs, outageMs } = outage;
    process.stdout.write(
      `${hosts} simulated at ${datagramMs} ms a datagram, no network for ${outageMs / 1000} s, worst of ${runs}:\n`,
    );
    say('  fenced', Math.max(...all.map(({ fencedCount }) => fencedCount)), 'hosts');
    say('  whole after', Math.max(...all.map(({ recoveryMs }) => recoveryMs / 1000)), 's');
    say("  a voter's worst second", Math.max(...all.map(({ peakRatio }) => peakRatio)), '× calm');
  }
}

export async function realOverload(builds: readonly Build[]): Promise<void> {
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    process.stderr.write(`real agents can't be cut off here: ${obstacle}\n`);
    return;
  }
  const table = new Comparison();
  for (const count of [14, 24]) {
    for (const build of builds) {
      table.add(`${count} agents on one core`, build, await secondsUntilWhole(build, count));
    }
  }
  table.print(`seconds until whole, after ${OUTAGE_MS / 1000} s without a network`);
}

async function secondsUntilWhole(build: Build, count: number): Promise<number> {
  const lab = await Hosts.open(count, fleetOptions(build));
  try {
    await sleep(WARM_UP_MS);
    for (const { agent } of lab.hosts) {
      execFileSync('taskset', ['--all-tasks', '--pid', '--cpu-list', '0', String(agent.pid)]);
    }
    await sleep(SETTLE_MS);
    const heal = await lab.net.split(...lab.hosts.map(({ number }) => [number]));
    await sleep(OUTAGE_MS);
    await heal();

    const healedMs = performance.now();
    while (!(await isWhole(lab))) {
      if (performance.now() - healedMs > GIVE_UP_MS) return Number.POSITIVE_INFINITY;
      await sleep(POLL_MS);
    }
    return (performance.now() - healedMs) / 1000;
  } finally {
    await lab.close();
  }
}

async function isWhole({ hosts }: Hosts): Promise<boolean> {
  for (const { agent } of hosts) {
    const status = await agent.status().catch(() => null);
    if (status?.state !== 'quorate' || status.memberCounts.alive !== hosts.length) return false;
  }
  return true;
}
