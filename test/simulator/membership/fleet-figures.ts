// What a large fleet makes of a partition or a mass failure. The tests and the benchmark share
// this.

import type { GossipCluster } from './cluster.ts';
import type { GossipHost } from './host.ts';

const POLL_MS = 250;
const GIVE_UP_MS = 60_000;

export interface Observation {
  /** Until the condition held for all hosts at once, or infinity. */
  readonly ms: number;
  /** The hosts that said at some point that they were cut off. */
  readonly cutOff: ReadonlySet<GossipHost>;
  /** Those that had suspects, and yet felt sure that they were in the majority. */
  readonly confident: ReadonlySet<GossipHost>;
  /** The most datagrams that reached one host within a second. */
  readonly peakRate: number;
}

export function observeUntil(
  cluster: GossipCluster,
  holds: (host: GossipHost) => boolean,
  limitMs = GIVE_UP_MS,
): Observation {
  const { running } = cluster;
  const seen = { cutOff: new Set<GossipHost>(), confident: new Set<GossipHost>(), peakRate: 0 };
  for (let ms = 0; ms < limitMs; ms += POLL_MS) {
    if (running.every(holds)) return { ms, ...seen };
    if (ms % 1000 === 0) for (const host of running) host.receivedCount = 0;
    cluster.run(POLL_MS);
    for (const host of running) {
      if (host.side === 'minority') seen.cutOff.add(host);
      if (host.side === 'majority' && host.suspects.size > 0) seen.confident.add(host);
      seen.peakRate = Math.max(seen.peakRate, host.receivedCount);
    }
  }
  return { ms: Number.POSITIVE_INFINITY, ...seen };
}

/** Cuts off the first `count` hosts, and waits until all of them know. */
export function cutOff(cluster: GossipCluster, count: number): Observation {
  cluster.network.lossOf = (from, to) => (from < count === to < count ? 0 : 1);
  return observeUntil(cluster, ({ number, side }) => number >= count || side === 'minority');
}

/** Crashes the last `count` hosts, and waits until every list is right. */
export function massFailure(cluster: GossipCluster, count: number): Observation {
  const dead = cluster.hosts.slice(-count);
  for (const host of dead) cluster.crash(host);
  return observeUntil(
    cluster,
    (host) => host.suspects.size === count && dead.every((other) => host.isSuspicious(other)),
  );
}
