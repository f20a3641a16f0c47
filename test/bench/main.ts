// `npm run bench` measures locks, the cost of an idle cluster and the member list, all with the
// default profile. It only prints the results, and enforces no limits.

import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { executable } from '../support/agents.ts';
import { program, UsageError, whole } from '../support/flags.ts';
import { Hosts } from '../support/hosts.ts';
import { netlabObstacle } from '../support/netlab/index.ts';
import { cpuSeconds } from './cpu.ts';
import { lockTimes } from './locks.ts';
import { realMembers } from './real-members.ts';
import { say } from './say.ts';
import { simulatedMembers } from './simulated-members.ts';

/** Wait this long after all agents are quorate, so that the cost of the start is not included. */
const SETTLE_MS = 10_000;
const IDLE_MS = 20_000;
const HOSTS = 5;

type Build = readonly [name: string, path: string];
type Benchmark = (builds: readonly Build[], simulatedSizes: readonly number[]) => Promise<void>;
const BENCHMARKS: Readonly<Record<string, Benchmark>> = { locks, idle, members };
const NAMES = Object.keys(BENCHMARKS);

const HELP = `
npm run bench -- [${NAMES.join('] [')}] [--beside=FILE] [--simulate=5,50,1000]

locks    how fast three hosts get locks, release them, and take them over from a failed host
idle     traffic and CPU of an agent in an idle cluster of five hosts. It needs root and nftables
members  how fast the member list notices crashes, tags and partitions, and what it sends: first with
         five real agents next to serf (needs root and nftables), then in the simulator

--beside    another build for locks and idle, such as the dist/quorate.cjs of the previous version
--simulate  the cluster sizes for members. 1000 takes minutes, and 10000 also needs 4 GB of memory

Compare only the figures of one run.
`;

const options = {
  beside: { type: 'string' },
  simulate: { type: 'string', default: '5,50,1000' },
} as const;
await program(
  'bench',
  HELP,
  { options, allowPositionals: true },
  async ({ values: { beside, simulate }, positionals }) => {
    const unknown = positionals.find((name) => !NAMES.includes(name));
    if (unknown !== undefined) throw new UsageError(`${unknown}: not one of ${NAMES.join(' ')}`);
    const sizes = simulate.split(',').map((size) => whole('simulate', size, 5, 10_000));
    const builds: Build[] = [
      ['this build', executable],
      ...(beside === undefined ? [] : [['the other build', resolve(beside)] as const]),
    ];
    for (const name of positionals.length > 0 ? positionals : NAMES) {
      process.stderr.write(`${name} …\n`);
      await BENCHMARKS[name]!(builds, sizes);
    }
    return 0;
  },
);

async function locks(builds: readonly Build[]): Promise<void> {
  for (const { what, unit, values } of await lockTimes(builds.map(([, path]) => path)))
    for (const [i, value] of values.entries()) say(`${builds[i]![0]}: ${what}`, value, unit);
}

async function members(
  _builds: readonly Build[],
  simulatedSizes: readonly number[],
): Promise<void> {
  await realMembers();
  for (const size of simulatedSizes) simulatedMembers(size);
}

/** All clusters are idle at the same time, so that a busy machine affects them equally. */
async function idle(builds: readonly Build[]): Promise<void> {
  const obstacle = netlabObstacle();
  if (obstacle !== null)
    return void process.stdout.write(`idle: nothing can be measured here: ${obstacle}\n`);
  const labs: Hosts[] = [];
  try {
    for (const [, build] of builds)
      labs.push(await Hosts.open(HOSTS, { keepsOutput: false, build }));
    await pause(SETTLE_MS);
    const before = await Promise.all(labs.map(spent));
    await pause(IDLE_MS);
    const after = await Promise.all(labs.map(spent));
    for (const [i, [name]] of builds.entries()) {
      const [bytes, packets, cpu] = after[i]!.map(
        (sum, j) => (sum - before[i]![j]!) / HOSTS / (IDLE_MS / 1000),
      ) as [number, number, number];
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
  const sum = (values: readonly number[]): number =>
    values.reduce((total, value) => total + value, 0);
  return [
    sum(sent.map(({ bytes }) => bytes)),
    sum(sent.map(({ packets }) => packets)),
    sum(hosts.map(({ agent }) => cpuSeconds(agent.pid))),
  ];
}
