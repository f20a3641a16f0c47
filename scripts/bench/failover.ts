// How long a failover takes beside etcd and keepalived, and what that speed costs: time with two
// holders, and failovers that weren't needed. All clusters run at once, so they share any noise.

import { spawn } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../../test/simulator/membership/figures.ts';
import { type LiftFault, netlabObstacle } from '../../test/support/netlab/index.ts';
import {
  etcdCluster,
  type FailoverCluster,
  HOSTS,
  keepalivedCluster,
  quorateCluster,
} from './failover-clusters.ts';
import { isInstalled } from './peer-processes.ts';

const SAMPLE_EVERY_MS = 5;
/** Time for every host to queue up for the lock. */
const SETTLE_MS = 1500;
/** Injecting a fault takes several commands, and those of one cluster mustn't delay another's. */
const STAGGER_MS = 400;
const START_MS_MAX = 60_000;
const STRAIN_S = 60;
const BUSY_LOOPS_PER_CORE = 4;

const NOTES = `
keepalived moves an address. The others move a lock.
etcdctl never stops its command, so once there are two holders, both stay. A client that watches its
session does better. "Leader fails" is a power failure of a holder that is also etcd's leader.
In the other faults, etcd's leader is on another host.
The times include injecting the fault. For quorate's planned move, that means starting its command.
`;

interface Contender {
  readonly product: string;
  readonly setting: string;
  readonly open: () => Promise<FailoverCluster>;
}

// Each product runs with its default, and with a setting for faster failover.
export const QUORATE: readonly Contender[] = [
  { product: 'quorate', setting: 'default', open: () => quorateCluster('lan') },
  { product: 'quorate', setting: 'fast (locks only)', open: () => quorateCluster('fast') },
];
export const ETCD: readonly Contender[] = [
  { product: 'etcdctl', setting: 'default', open: () => etcdCluster(10) },
  { product: 'etcdctl', setting: '3 s TTL', open: () => etcdCluster(3) },
];
export const KEEPALIVED: readonly Contender[] = [
  { product: 'keepalived', setting: 'default', open: () => keepalivedCluster(1) },
  { product: 'keepalived', setting: '0.4 s interval', open: () => keepalivedCluster(0.4) },
];

interface Fault {
  readonly name: string;
  /** How long we watch. Two holders may well last longer than that. */
  readonly watchS: number;
  readonly hitsEtcdLeader?: true;
  readonly inject: (cluster: FailoverCluster, holder: number) => Promise<unknown>;
}

export const FAULTS = {
  powerFailure: {
    name: 'power failure',
    watchS: 15,
    inject: ({ net }, holder) => net.powerCycle(holder),
  },
  leaderFailure: {
    name: 'leader fails',
    watchS: 15,
    hitsEtcdLeader: true,
    inject: ({ net }, holder) => net.powerCycle(holder),
  },
  pulledCable: {
    name: 'pulled cable',
    watchS: 15,
    inject: ({ net }, holder) => net.unplug(holder),
  },
  partition: {
    // Unlike with a pulled cable, the holder's link stays up.
    name: 'partition',
    watchS: 15,
    inject: ({ net }, holder) =>
      net.split(
        [holder],
        HOSTS.filter((host) => host !== holder),
      ),
  },
  plannedMove: {
    name: 'planned move',
    watchS: 2,
    inject: (cluster, holder) => cluster.moveFrom(holder),
  },
} satisfies Record<string, Fault>;

/** This one doesn't apply to keepalived. */
export const PROGRAM_CRASH: Fault = {
  name: 'program crash',
  watchS: 2,
  inject: async (cluster, holder) => cluster.crashProgram!(holder),
};

export interface Trial extends Contender {
  readonly fault: Fault;
}

export interface Observation {
  /** Until a host began to hold the lock or address. Infinity if none did. */
  takeoverS: number;
  takeoverCount: number;
  unheldS: number;
  sharedS: number;
}

export async function compareFailover(roundCount: number): Promise<void> {
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    process.stderr.write(`failover needs network namespaces, but ${obstacle}\n`);
    return;
  }
  const lockServices = [...QUORATE, ...(isInstalled('etcd') ? ETCD : [])];
  const contenders = [...lockServices, ...(isInstalled('keepalived') ? KEEPALIVED : [])];

  printHeader(`seconds: median (worst) of ${roundCount}`, contenders);
  for (const fault of Object.values(FAULTS)) await measureFault(contenders, fault, roundCount);
  await measureFault(lockServices, PROGRAM_CRASH, roundCount);
  process.stdout.write('\n');
  printHeader(`in ${STRAIN_S} s without a failure`, contenders);
  for (const percent of [10, 30]) {
    await measureStrain(contenders, `${percent} % loss`, (clusters) =>
      losePackets(clusters, percent),
    );
  }
  await measureStrain(contenders, 'busy CPU', keepCpuBusy);
  process.stdout.write(NOTES);
}

export function trialsOf(fault: Fault, contenders: readonly Contender[]): Trial[] {
  return contenders.map((contender) => ({ ...contender, fault }));
}

/** Runs the trials side by side, and returns each one's observations. */
export async function runTrials(
  trials: readonly Trial[],
  roundCount: number,
): Promise<Observation[][]> {
  const rounds: Observation[][] = [];
  const injectAndWatch = async (cluster: FailoverCluster, i: number): Promise<Observation> => {
    const { fault } = trials[i]!;
    const holder = holdersOf(cluster)[0]!;
    await cluster.placeLeader?.(fault.hitsEtcdLeader ? holder : (holder % HOSTS.length) + 1);
    await sleep(i * STAGGER_MS);
    const [seen] = await Promise.all([watch(cluster, fault.watchS), fault.inject(cluster, holder)]);
    return seen;
  };
  while (rounds.length < roundCount) {
    rounds.push(await withClusters(trials, (all) => Promise.all(all.map(injectAndWatch))));
  }
  return trials.map((_, i) => rounds.map((round) => round[i]!));
}

async function measureFault(
  contenders: readonly Contender[],
  fault: Fault,
  roundCount: number,
): Promise<void> {
  const results = await runTrials(trialsOf(fault, contenders), roundCount);
  const print = (label: string, figure: keyof Observation): void => {
    const cells = results.map((observations) => {
      const samples = observations.map((seen) => seen[figure]);
      return `${median(samples).toFixed(2)} (${Math.max(...samples).toFixed(2)})`;
    });
    printRow(`${fault.name}: ${label}`, cells);
  };
  print('until the takeover', 'takeoverS');
  print('no holder', 'unheldS');
  print(`two holders, in ${fault.watchS} s`, 'sharedS');
}

async function measureStrain(
  contenders: readonly Contender[],
  name: string,
  strain: (clusters: readonly FailoverCluster[]) => Promise<LiftFault>,
): Promise<void> {
  const seen = await withClusters(contenders, async (clusters) => {
    const lift = await strain(clusters);
    return await Promise.all(clusters.map((cluster) => watch(cluster, STRAIN_S))).finally(lift);
  });
  printRow(
    `${name}: moves or restarts`,
    seen.map(({ takeoverCount }) => String(takeoverCount)),
  );
  printRow(
    `${name}: seconds with no holder`,
    seen.map(({ unheldS }) => unheldS.toFixed(2)),
  );
  printRow(
    `${name}: seconds with two holders`,
    seen.map(({ sharedS }) => sharedS.toFixed(2)),
  );
}

async function losePackets(
  clusters: readonly FailoverCluster[],
  percent: number,
): Promise<LiftFault> {
  const lifts: LiftFault[] = [];
  for (const { net } of clusters) {
    for (const to of HOSTS) lifts.push(await net.addNoise({ to, kind: 'loss', percent }));
  }
  return async () => {
    for (const lift of lifts) await lift();
  };
}

async function keepCpuBusy(): Promise<LiftFault> {
  // The loops also end if we are killed.
  const loops = Array.from({ length: BUSY_LOOPS_PER_CORE * availableParallelism() }, () =>
    spawn('sh', ['-c', `while kill -0 ${process.pid}; do :; done`], { stdio: 'ignore' }),
  );
  return async () => {
    for (const loop of loops) loop.kill();
  };
}

/** Every measurement gets new clusters, so that none suffers from the fault before it. */
async function withClusters<T>(
  contenders: readonly Contender[],
  use: (clusters: readonly FailoverCluster[]) => Promise<T>,
): Promise<T> {
  // Every cluster registers a few handlers that clean up after it.
  process.setMaxListeners(100);
  const opened = await Promise.allSettled(contenders.map(({ open }) => open()));
  const clusters = opened
    .filter((result) => result.status === 'fulfilled')
    .map((result) => result.value);
  try {
    for (const result of opened) if (result.status === 'rejected') throw result.reason;
    const giveUpAtMs = performance.now() + START_MS_MAX;
    const isReady = (): boolean => clusters.every((cluster) => holdersOf(cluster).length === 1);
    while (!isReady()) {
      if (performance.now() > giveUpAtMs) throw new Error('a cluster did not settle on one holder');
      await sleep(100);
    }
    // The random part keeps faults from always hitting the same point between two heartbeats.
    await sleep(SETTLE_MS + 1000 * Math.random());
    return await use(clusters);
  } finally {
    for (const cluster of clusters) await cluster.close();
  }
}

async function watch(cluster: FailoverCluster, seconds: number): Promise<Observation> {
  const seen = { takeoverS: Number.POSITIVE_INFINITY, takeoverCount: 0, unheldS: 0, sharedS: 0 };
  const startMs = performance.now();
  let before = holdersOf(cluster);
  for (let lastS = 0; lastS < seconds; ) {
    await sleep(SAMPLE_EVERY_MS);
    const nowS = (performance.now() - startMs) / 1000;
    const holders = holdersOf(cluster);
    if (holders.length === 0) seen.unheldS += nowS - lastS;
    if (holders.length > 1) seen.sharedS += nowS - lastS;
    if (holders.some((host) => !before.includes(host))) {
      seen.takeoverS = Math.min(seen.takeoverS, nowS);
      seen.takeoverCount += 1;
    }
    [before, lastS] = [holders, nowS];
  }
  return seen;
}

function holdersOf(cluster: FailoverCluster): number[] {
  return HOSTS.filter((host) => cluster.isHolder(host));
}

function printHeader(title: string, contenders: readonly Contender[]): void {
  printRow(
    '',
    contenders.map(({ product }) => product),
  );
  printRow(
    title,
    contenders.map(({ setting }) => setting),
  );
}

function printRow(label: string, cells: readonly string[]): void {
  process.stdout.write(`${label.padEnd(40)}${cells.map((cell) => cell.padStart(18)).join('')}\n`);
}
