// Measures how a cluster that is short of CPU recovers from an outage. Agents limit their traffic
// so that retries don't overload the cluster (R14 in src/quorum/RULES.md), and it must recover in
// bounded time (L6).
//
// The cluster is *healthy* when every host has a lease and lists all hosts as alive.

import { range, Simulation } from './scenes/simulation.ts';
import { seedOf, World } from './world/world.ts';

export interface Outage {
  readonly hosts: number;
  /** How many of the hosts vote. The default is 7. */
  readonly voters?: number;
  /** The CPU time to send or handle a datagram. It is about 0.2 ms on a dedicated core. */
  readonly datagramMs: number;
  readonly outageMs: number;
  /** If true, all hosts lose their power instead of their network. */
  readonly isPowerLoss?: boolean;
  readonly seed: number;
}

export interface OutageFigures {
  /** How many hosts fenced themselves at least once. */
  readonly fencedCount: number;
  /**
   * The time from the end of the outage until the cluster is healthy, or Infinity if we gave up.
   */
  readonly recoveryMs: number;
  /** The busiest voter's peak rate of incoming datagrams, as a multiple of the normal rate. */
  readonly peakRatio: number;
}

/** How long we let the cluster settle, and also how long we then measure its normal traffic. */
const CALM_MS = 3000;
/** How long we wait for the cluster to become healthy. */
const GIVE_UP_MS = 30_000;
/** The cluster has recovered once it stays healthy for this long, which just exceeds a lease. */
const STABLE_MS = 3250;
const POLL_MS = 250;

/** Starts a cluster, slows down its CPUs, puts it through the outage, and measures its recovery. */
export function measureOutage(outage: Outage): OutageFigures {
  const { hosts, voters = 7, datagramMs, outageMs, seed } = outage;
  const world = new World({ seed, profile: 'lan', hasWorkloads: false, rules: 'few' });
  const sim = new Simulation(world, hosts, Number.POSITIVE_INFINITY);
  const fenced = new Set<number>();
  world.watcher = {
    onEvent: ({ index }, { type }) => type === 'fenced' && fenced.add(index),
  };
  world.maxVoters = voters;
  sim.startExistingCluster(voters, () => ({ seeds: ['n1', 'n2', 'n3'].map(seedOf) }));
  timeUntilHealthy(world, 0);
  for (const host of world.hosts) host.cpuMsPerDatagram = datagramMs;
  // The random extra time varies how much of each lease is left when the outage begins.
  world.run(world.nowMs + CALM_MS + sim.random.between(0, 1000));

  const arrivalsMs = range(0, voters).map((): number[] => []);
  world.links.onSent = (_, to, isLost) => isLost || arrivalsMs[to]?.push(world.nowMs);
  world.run(world.nowMs + CALM_MS);
  const calmRate = arrivalsMs.flat().length / voters / (CALM_MS / 1000);

  const allHosts = range(0, hosts);
  const repairs = outage.isPowerLoss
    ? allHosts.map((host) => sim.beginFault({ kind: 'power-loss', host }))
    : [sim.beginFault({ kind: 'one-way', from: allHosts, to: allHosts })];
  world.run(world.nowMs + outageMs);
  for (const repair of repairs) repair();
  const healedAtMs = world.nowMs;
  const recoveryMs = timeUntilHealthy(world, STABLE_MS);
  const peakRate = Math.max(...arrivalsMs.map((timesMs) => peakPerSecond(timesMs, healedAtMs)));
  return { fencedCount: fenced.size, recoveryMs, peakRatio: peakRate / calmRate };
}

/**
 * Runs the world until the cluster has stayed healthy for `stableMs`. Returns the time until the
 * start of that healthy period, or Infinity if it would exceed GIVE_UP_MS.
 */
function timeUntilHealthy(world: World, stableMs: number): number {
  const fromMs = world.nowMs;
  let healthyAfterMs = 0;
  for (let ms = 0; ms <= healthyAfterMs + stableMs; ms += POLL_MS) {
    world.run(fromMs + ms);
    if (world.violation !== null) throw new Error(JSON.stringify(world.violation));
    if (!isHealthy(world)) healthyAfterMs = ms + POLL_MS;
    if (healthyAfterMs > GIVE_UP_MS) return Number.POSITIVE_INFINITY;
  }
  return healthyAfterMs;
}

function isHealthy({ hosts }: World): boolean {
  return hosts.every(
    ({ isQuorate, process, clock }) =>
      isQuorate && process!.node.counts(clock.nowMs()).alive === hosts.length,
  );
}

/** Returns the largest number of timestamps in any one second, counting seconds from `fromMs`. */
function peakPerSecond(timesMs: readonly number[], fromMs: number): number {
  const counts = new Map<number, number>();
  for (const atMs of timesMs) {
    const second = Math.floor((atMs - fromMs) / 1000);
    counts.set(second, (counts.get(second) ?? 0) + 1);
  }
  return Math.max(...counts.values());
}
