// `npm run bench`: measures real agents with the default profile: locks, and what an idle cluster costs. With --beside, the same for another
// build, in turns. It only prints the results, and has no limits.

import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { executable } from '../support/agents.ts';
import { chosen, program } from '../support/flags.ts';
import { Hosts } from '../support/hosts.ts';
import { netlabObstacle } from '../support/netlab/index.ts';
import { cpuSeconds } from './cpu.ts';
import { lockTimes } from './locks.ts';

/** Wait this long after all agents are quorate, so that the cost of the start is not included. */
const SETTLE_MS = 10_000;
const IDLE_MS = 20_000;
const HOSTS = 5;

type Build = readonly [name: string, path: string];
const BENCHMARKS: Readonly<Record<string, (builds: readonly Build[]) => Promise<void>>> = { locks, idle };
const NAMES = Object.keys(BENCHMARKS);

const HELP = `
npm run bench -- [--only=${NAMES.join(',')}] [--beside=FILE]

locks    how fast three hosts get locks, release them, and take them over from a failed host
idle     traffic and CPU of an agent in an idle cluster of five hosts. It needs root and nftables

--beside  another build to compare with, such as the dist/quorate.cjs of the previous version

Compare only the figures of one run.
`;

const options = { only: { type: 'string' }, beside: { type: 'string' } } as const;
await program('bench', HELP, { options }, async ({ values: { only, beside } }) => {
  const builds: Build[] = [['this build', executable], ...(beside === undefined ? [] : [['the other build', resolve(beside)] as const])];
  for (const name of chosen('only', only, NAMES)) {
    process.stderr.write(`${name} …\n`);
    await BENCHMARKS[name]!(builds);
  }
  return 0;
});

async function locks(builds: readonly Build[]): Promise<void> {
  for (const { what, unit, values } of await lockTimes(builds.map(([, path]) => path)))
    for (const [i, value] of values.entries()) say(`${builds[i]![0]}: ${what}`, value, unit);
}

/** All clusters are idle at the same time, so that a busy machine affects them equally. */
async function idle(builds: readonly Build[]): Promise<void> {
  const obstacle = netlabObstacle();
  if (obstacle !== null) return void process.stdout.write(`idle: nothing can be measured here: ${obstacle}\n`);
  const labs: Hosts[] = [];
  try {
    for (const [, build] of builds) labs.push(await Hosts.open(HOSTS, { keepsOutput: false, build }));
    await pause(SETTLE_MS);
    const before = await Promise.all(labs.map(spent));
    await pause(IDLE_MS);
    const after = await Promise.all(labs.map(spent));
    for (const [i, [name]] of builds.entries()) {
      const [bytes, packets, cpu] = after[i]!.map((sum, j) => (sum - before[i]![j]!) / HOSTS / (IDLE_MS / 1000)) as [
        number,
        number,
        number,
      ];
      say(`${name}: sent by each agent, with IP headers`, bytes, 'B/s');
      say(`${name}: packets`, packets, '/s');
      say(`${name}: CPU of each agent`, cpu * 100, '% of a core');
    }
  } finally {
    for (const lab of labs) await lab.close();
  }
}

/** The sum for all hosts: bytes, packets, seconds of CPU. */
async function spent({ net, hosts }: Hosts): Promise<readonly number[]> {
  const sent = (await net.traffic()).sentByHost.flatMap(({ udp, tcp }) => [udp, tcp]);
  const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
  return [
    sum(sent.map(({ bytes }) => bytes)),
    sum(sent.map(({ packets }) => packets)),
    sum(hosts.map(({ agent }) => cpuSeconds(agent.pid))),
  ];
}

function say(name: string, value: number, unit: string): void {
  process.stdout.write(`${name.padEnd(72)}${Number(value.toPrecision(3))} ${unit}\n`);
}
