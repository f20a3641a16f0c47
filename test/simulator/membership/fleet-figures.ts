// Measures how a large fleet reacts to a partition or a mass failure. The tests and the benchmark
// share these functions. Most inject a fault, and then watch the fleet with `observeUntil`.

import { GossipCluster, type GossipClusterOptions, type Suspicion } from './cluster.ts';
import type { GossipHost } from './host.ts';
import { SOCKET_DATAGRAMS_MAX } from './network.ts';

const POLL_MS = 100;
const TIMEOUT_MS = 60_000;
/** The CPU time that a host with a whole core needs to send or handle a datagram. */
export const DATAGRAM_MS = 0.2;

export interface Observation {
  /** How long it took until the condition held for all hosts, or infinity after a timeout. */
  readonly ms: number;
  /** The hosts that said at some point that they were cut off. */
  readonly cutOff: ReadonlySet<GossipHost>;
  /** The hosts that ever claimed to be in the majority while they had suspects. */
  readonly confident: ReadonlySet<GossipHost>;
  /** The highest number of datagrams that reached one host within a second. */
  readonly peakReceived: number;
  /** The datagrams sent per host in the busiest second. */
  readonly peakSent: number;
}

/** Creates a cluster in which datagrams cost CPU time, and runs it for five seconds. */
export function warmFleet(hostCount: number, options: GossipClusterOptions = {}): GossipCluster {
  const cluster = new GossipCluster(hostCount, options);
  cluster.network.datagramMs = DATAGRAM_MS;
  cluster.run(5000);
  return cluster;
}

/**
 * Runs the cluster until the condition holds for all running hosts at once, or for `limitMs` at
 * most. Returns what happened in the meantime.
 */
export function observeUntil(
  cluster: GossipCluster,
  condition: (host: GossipHost) => boolean,
  limitMs = TIMEOUT_MS,
): Observation {
  const { running, network } = cluster;
  const observed = {
    cutOff: new Set<GossipHost>(),
    confident: new Set<GossipHost>(),
    peakReceived: 0,
    peakSent: 0,
  };
  // Checking every host is slow, so each poll starts with the host that failed the last poll.
  let nextIndex = 0;
  const holdsForAll = (): boolean => {
    for (let i = 0; i < running.length; i++) {
      if (!condition(running[nextIndex]!)) return false;
      nextIndex = (nextIndex + 1) % running.length;
    }
    return true;
  };
  for (let ms = 0; ms < limitMs; ms += POLL_MS) {
    if (holdsForAll()) return { ms, ...observed };
    if (ms % 1000 === 0) {
      network.sentCount = 0;
      for (const host of running) host.receivedCount = 0;
    }
    cluster.run(POLL_MS);
    observed.peakSent = Math.max(observed.peakSent, network.sentCount / running.length);
    for (const host of running) {
      if (host.side === 'minority') observed.cutOff.add(host);
      if (host.side === 'majority' && host.suspects.size > 0) observed.confident.add(host);
      observed.peakReceived = Math.max(observed.peakReceived, host.receivedCount);
    }
  }
  return { ms: Number.POSITIVE_INFINITY, ...observed };
}

/** Splits the first `count` hosts from the rest, and waits until they know they are cut off. */
export function cutOff(cluster: GossipCluster, count: number): Observation {
  cluster.network.lossOf = (from, to) => (from < count === to < count ? 0 : 1);
  return observeUntil(cluster, ({ number, side }) => number >= count || side === 'minority');
}

/**
 * Like `cutOff`, but also waits until every host suspects exactly the other side. With `deaf`, the
 * first `count` hosts can still send to the others. With `mute`, they can still receive.
 */
export function split(
  cluster: GossipCluster,
  count: number,
  fault: 'cut' | 'deaf' | 'mute' = 'cut',
): Observation {
  const [firstHosts, otherHosts] = [cluster.hosts.slice(0, count), cluster.hosts.slice(count)];
  cluster.network.lossOf = (from, to) => {
    if (from < count === to < count) return 0;
    return Number(fault !== (from < count ? 'deaf' : 'mute'));
  };
  return observeUntil(cluster, (host) =>
    host.number < count
      ? host.side === 'minority' && suspectsOnly(host, otherHosts)
      : suspectsOnly(host, firstHosts),
  );
}

/** Repairs the network, and waits until no host has suspects. */
export function heal(cluster: GossipCluster): Observation {
  cluster.network.lossOf = () => 0;
  return observeUntil(cluster, ({ suspects }) => suspects.size === 0);
}

/**
 * Crashes the last `count` running hosts, and waits until every survivor suspects exactly the dead
 * hosts.
 */
export function massFailure(cluster: GossipCluster, count: number): Observation {
  for (const host of cluster.running.slice(-count)) cluster.crash(host);
  const dead = cluster.hosts.filter(({ isRunning }) => !isRunning);
  return observeUntil(cluster, (host) => suspectsOnly(host, dead));
}

/**
 * Cuts the links between odd and even hosts, and watches the cluster for 20 seconds. The first
 * `bridgeCount` hosts keep all their links, and act as bridges.
 */
export function bridgedHalves(cluster: GossipCluster, bridgeCount: number): Observation {
  cluster.network.lossOf = (from, to) =>
    Number(from >= bridgeCount && to >= bridgeCount && from % 2 !== to % 2);
  return observeUntil(cluster, () => false, 20_000);
}

/**
 * Limits a host to a tenth of a core, pauses it, and watches its socket for five seconds after it
 * wakes. Returns for how long the socket's buffer was nearly full, and how many datagrams arrived.
 */
export function wakeSmallHost(
  cluster: GossipCluster,
  host: GossipHost,
  pauseMs: number,
): { readonly fullMs: number; readonly receivedCount: number } {
  host.datagramMs = 10 * DATAGRAM_MS;
  cluster.stall(host, pauseMs);
  cluster.run(pauseMs);

  host.receivedCount = 0;
  let fullMs = 0;
  for (let ms = 0; ms < 5000; ms += 10) {
    cluster.run(10);
    if (host.waitingCount > 0.95 * SOCKET_DATAGRAMS_MAX) fullMs += 10;
  }
  return { fullMs, receivedCount: host.receivedCount };
}

/** Gives the first three hosts long round trips, and lets the cluster adapt for 30 seconds. */
export function moveThreeFarAway(cluster: GossipCluster): void {
  for (const [number, ms] of [300, 600, 1500].entries()) {
    cluster.network.extraRoundTripsMs.set(number, ms);
  }
  cluster.run(30_000);
}

/** Returns the suspicions between hosts on the same side. The first `count` hosts are one side. */
export function suspicionsWithinSides({ suspicions }: GossipCluster, count: number): Suspicion[] {
  return suspicions.filter(({ by, of }) => by < count === of < count);
}

function suspectsOnly(host: GossipHost, others: readonly GossipHost[]): boolean {
  return host.suspects.size === others.length && others.every((other) => host.isSuspecting(other));
}
