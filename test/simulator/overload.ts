// Measures how a cluster that is short of CPU comes through a network outage. The tests and the
// benchmark share this.

import { range, Simulation } from './scenes/simulation.ts';
import { seedOf, World } from './world/world.ts';

export interface Outage {
  readonly hosts: number;
  /** Default: 7. */
  readonly voters?: number;
  /** The CPU time to send or handle a datagram. A whole core needs about 0.2 ms. */
  readonly datagramMs: number;
  readonly outageMs: number;
  /** All hosts lose their power instead of their network. */
  readonly isPowerLoss?: boolean;
  readonly seed: number;
}

export interface OutageFigures {
  readonly fencedCount: number;
  /** From the end of the outage until every host has its lease and a correct list, or infinity. */
  readonly wholeMs: number;
  /** The datagrams that reach a voter in its worst second, as a multiple of a calm one. */
  readonly peakRatio: number;
}

const CALM_MS = 3000;
const GIVE_UP_MS = 30_000;
/** The cluster has to stay whole for longer than a lease. */
const STABLE_MS = 3250;
const POLL_MS = 250;

export function measureOutage(outage: Outage): OutageFigures {
  const { hosts, voters = 7, datagramMs, outageMs, seed } = outage;
  const world = new World({ seed, profile: 'lan', hasWorkloads: false, rules: 'few' });
  const sim = new Simulation(world, hosts, Number.POSITIVE_INFINITY);
  const fenced = new Set<number>();
  world.watcher = {
    onEvent: ({ index }, { type }) => type === 'fenced' && fenced.add(index),
  };
  world.maxVoters = voters;
  sim.bootstrapped(voters, () => ({ seeds: ['n1', 'n2', 'n3'].map(seedOf) }));
  timeUntilWhole(world, 0);
  for (const host of world.hosts) host.datagramMs = datagramMs;
  // The random part decides how much of a lease is left when the network goes.
  world.run(world.nowMs + CALM_MS + sim.random.between(0, 1000));

  const arrivalsMs = range(0, voters).map((): number[] => []);
  world.links.onSent = (_, to, isLost) => isLost || arrivalsMs[to]?.push(world.nowMs);
  world.run(world.nowMs + CALM_MS);
  const calmRate = arrivalsMs.flat().length / voters / (CALM_MS / 1000);

  const all = range(0, hosts);
  const repairs = outage.isPowerLoss
    ? all.map((host) => sim.begin({ kind: 'power-loss', host }))
    : [sim.begin({ kind: 'one-way', from: all, to: all })];
  world.run(world.nowMs + outageMs);
  for (const repair of repairs) repair();
  const healedMs = world.nowMs;
  const wholeMs = timeUntilWhole(world, STABLE_MS);
  const peakRate = Math.max(...arrivalsMs.map((timesMs) => busiestSecond(timesMs, healedMs)));
  return { fencedCount: fenced.size, wholeMs, peakRatio: peakRate / calmRate };
}

function timeUntilWhole(world: World, stableMs: number): number {
  const fromMs = world.nowMs;
  let wholeMs = 0;
  for (let ms = 0; ms <= wholeMs + stableMs; ms += POLL_MS) {
    world.run(fromMs + ms);
    if (world.violation !== null) throw new Error(JSON.stringify(world.violation));
    if (!isWhole(world)) wholeMs = ms + POLL_MS;
    if (wholeMs > GIVE_UP_MS) return Number.POSITIVE_INFINITY;
  }
  return wholeMs;
}

function isWhole({ hosts }: World): boolean {
  return hosts.every(
    ({ isQuorate, process, clock }) =>
      isQuorate && process!.node.counts(clock.nowMs()).alive === hosts.length,
  );
}

/** The most arrivals in one of the consecutive seconds from `fromMs` on. */
function busiestSecond(timesMs: readonly number[], fromMs: number): number {
  const counts = new Map<number, number>();
  for (const atMs of timesMs) {
    const second = Math.floor((atMs - fromMs) / 1000);
    counts.set(second, (counts.get(second) ?? 0) + 1);
  }
  return Math.max(...counts.values());
}
