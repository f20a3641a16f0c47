// Measurements of a `GossipCluster`, which the tests and the benchmark share. Most make a change,
// such as a crash, and run the cluster until the last agent has noticed. Their result is infinite
// if that takes over two minutes.

import { tagKey } from '../../../src/membership/index.ts';
import type { GossipCluster } from './cluster.ts';
import type { GossipHost } from './host.ts';

export function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!;
}

/**
 * Runs the cluster for `forMs`, and returns the bytes that the average agent sent per second,
 * including encryption and the IP and UDP headers.
 */
export function measureTraffic(cluster: GossipCluster, forMs: number): number {
  cluster.network.sentBytes = 0;
  cluster.run(forMs);
  const bytes = cluster.network.sentBytes;
  cluster.network.sentBytes = null;
  return bytes / cluster.running.length / (forMs / 1000);
}

/** Crashes a random host, and returns the time until all the others suspect it. */
export function measureCrashMs(cluster: GossipCluster): number {
  const victim = waitAndPickHost(cluster);
  cluster.crash(victim);
  return cluster.timeUntil((host) => host.isSuspecting(victim));
}

/**
 * Pauses a random host for a minute, and returns the time until the first peer suspects it, or the
 * whole minute if none does.
 */
export function measurePauseUntilSuspectMs(cluster: GossipCluster): number {
  const paused = waitAndPickHost(cluster);
  const fromMs = cluster.nowMs;
  cluster.stall(paused, 60_000);
  const isSuspect = (): boolean => cluster.running.some((host) => host.isSuspecting(paused));
  while (!isSuspect() && cluster.nowMs < paused.stalledUntilMs) cluster.run(10);
  return cluster.nowMs - fromMs;
}

/**
 * Stalls host A for four seconds, and crashes host B a second after A wakes up. Returns the time
 * until all the survivors suspect B.
 */
export function measureCrashAfterStallMs(cluster: GossipCluster): number {
  const [stalled, victim] = cluster.random.sample(cluster.running, 2);
  cluster.stall(stalled!, 4000);
  cluster.run(5000);
  cluster.crash(victim!);
  return cluster.timeUntil((host) => host.isSuspecting(victim!));
}

/**
 * Moves one host far away from the others, and crashes another. Returns the time until all the
 * nearby hosts suspect the crashed one (`nearMs`), and until the distant host does too (`farMs`).
 */
export function measureCrashWithFarHost(
  cluster: GossipCluster,
  roundTripMs: number,
): { readonly nearMs: number; readonly farMs: number } {
  const [far, victim] = cluster.random.sample(cluster.running, 2);
  cluster.network.extraRoundTripsMs.set(far!.number, roundTripMs);
  cluster.run(120_000);
  cluster.crash(victim!);
  const nearMs = cluster.timeUntil((host) => host === far || host.isSuspecting(victim!));
  return { nearMs, farMs: nearMs + cluster.timeUntil((host) => host.isSuspecting(victim!)) };
}

/** Changes a tag on a random host, and returns the time until all the others have the new value. */
export function measureTagChangeMs(cluster: GossipCluster): number {
  const owner = waitAndPickHost(cluster);
  const key = tagKey('version');
  const value = `1.${owner.self.values.version}`;
  cluster.setValues(owner, { [key]: value });
  return cluster.timeUntil(
    (host) => host === owner || host.rowOf(owner)?.values.get(key) === value,
  );
}

/**
 * Starts a new agent, and returns the time until it lists every running agent and they all list it.
 */
export function measureJoinMs(cluster: GossipCluster): number {
  const others = cluster.running;
  const joiner = cluster.start();
  return cluster.timeUntil((host) => {
    if (host !== joiner) return host.rowOf(joiner) !== undefined;
    return (
      host.list.size >= others.length && others.every((other) => host.rowOf(other) !== undefined)
    );
  });
}

/** Returns the time until every agent lists all the others as live. All hosts must be running. */
export function measureConvergenceMs(cluster: GossipCluster): number {
  return cluster.timeUntil(({ list }) => list.liveCount === cluster.hosts.length - 1);
}

export interface PartitionFigures {
  /** The time until every agent suspects the whole other side. */
  readonly splitMs: number;
  /** The time from the repair until no agent has suspects. */
  readonly healMs: number;
  /** The bytes that the average agent sent per second during `splitMs`. */
  readonly bytes: number;
  /** The number of suspicions between hosts on the same side. */
  readonly falseCount: number;
}

/**
 * Cuts off the last `count` hosts, and repairs the network ten seconds after everyone has noticed.
 * All hosts must be running.
 */
export function measurePartition(cluster: GossipCluster, count: number): PartitionFigures {
  const { network, hosts, suspicions } = cluster;
  const mainSideCount = hosts.length - count;
  const areApart = (a: number, b: number): boolean => a < mainSideCount !== b < mainSideCount;
  const earlierSuspicionCount = suspicions.length;
  network.lossOf = (from, to) => (areApart(from, to) ? 1 : 0);
  network.sentBytes = 0;
  const splitMs = cluster.timeUntil(
    ({ number, suspects }) => suspects.size >= (number < mainSideCount ? count : mainSideCount),
  );
  const bytes = network.sentBytes / hosts.length / (splitMs / 1000);
  network.sentBytes = null;
  cluster.run(10_000);
  network.lossOf = () => 0;
  const healMs = cluster.timeUntil(({ suspects }) => suspects.size === 0);
  const falseCount = suspicions
    .slice(earlierSuspicionCount)
    .filter(({ by, of }) => !areApart(by, of)).length;
  return { splitMs, healMs, bytes, falseCount };
}

/**
 * Runs the cluster for a random time, and then returns a random running host. The wait keeps trials
 * from all starting at the same point of a gossip round.
 */
function waitAndPickHost(cluster: GossipCluster): GossipHost {
  cluster.run(cluster.random.between(2000, 3000));
  return cluster.random.sample(cluster.running, 1)[0]!;
}
