// Measures the member list in clusters that are too large to run on one machine. The figures come
// from the simulator, so they are the same on every machine.

import { GossipCluster } from '../../test/simulator/membership/cluster.ts';
import {
  measureConvergenceMs,
  measureCrashAfterStallMs,
  measureCrashMs,
  measureCrashWithFarHost,
  measureJoinMs,
  measurePartition,
  measureTagChangeMs,
  measureTraffic,
  median,
} from '../../test/simulator/membership/figures.ts';
import { say } from './say.ts';

/** Beyond this, real lists don't fit in memory. See compact-list.ts. */
const REAL_LISTS_MAX = 1000;
const SMALL_MAX = 100;
const TEN_HOURS_MS = 36_000_000;
/** How long agents get to learn the network before we measure. */
const WARM_UP_MS = 15_000;

export function simulatedMembers(count: number): void {
  calm(count);
  if (count > REAL_LISTS_MAX) return;
  if (count <= SMALL_MAX) slowHosts(count);
  split(count);
  lossy(count);
  sayTime(
    count,
    'all list each other after a cold start',
    measureConvergenceMs(new GossipCluster(count, { start: 'cold' })),
  );
}

function calm(count: number): void {
  const isHuge = count > REAL_LISTS_MAX;
  const isSmall = count <= SMALL_MAX;
  const cluster = new GossipCluster(count, { start: isHuge ? 'compact' : 'converged' });
  cluster.run(isHuge ? 3000 : WARM_UP_MS);
  say(
    `${count} simulated: sent by each agent when calm`,
    measureTraffic(cluster, Math.max(2000, 5_000_000 / count)),
    'B/s',
  );

  const trials = isSmall ? 41 : isHuge ? 3 : 7;
  // A crash shrinks the cluster, which matters if it's small. There, each trial gets a new one.
  sayTimes(count, 'all suspect a crashed host', trials, (seed) =>
    measureCrashMs(isSmall ? warm(count, seed) : cluster),
  );
  sayTimes(count, 'all have a changed tag', trials, () => measureTagChangeMs(cluster));
  sayTime(count, 'a new host and all others list each other', measureJoinMs(cluster));
  say(`${count} simulated: false suspicions meanwhile`, cluster.suspicions.length, '');
}

function slowHosts(count: number): void {
  const trials = 41;
  sayTimes(count, 'all suspect a crashed host, after a stall', trials, (seed) =>
    measureCrashAfterStallMs(warm(count, seed)),
  );
  const runs = Array.from({ length: trials }, (_, seed) =>
    measureCrashWithFarHost(warm(count, seed), 600),
  );
  sayTimes(count, 'one host is 600 ms away, the rest suspect', trials, (i) => runs[i]!.nearMs);
  sayTimes(count, 'one host is 600 ms away, and suspects too', trials, (i) => runs[i]!.farMs);
}

function lossy(count: number): void {
  const cluster = warm(count);
  cluster.network.lossOf = () => 0.3;
  cluster.run(WARM_UP_MS);
  say(
    `${count} simulated: false suspicions as 30 % loss sets in`,
    cluster.suspicions.splice(0).length,
    '',
  );
  const bytes = measureTraffic(cluster, TEN_HOURS_MS / count);
  say(
    `${count} simulated: false suspicions in the next ten agent-hours`,
    cluster.suspicions.length,
    '',
  );
  say(`${count} simulated: sent by each agent at 30 % loss`, bytes, 'B/s');
  sayTime(count, 'all suspect a crashed host at 30 % loss', measureCrashMs(cluster));
}

function split(count: number): void {
  const cutCount = Math.max(2, Math.floor(count / 5));
  const { splitMs, healMs, bytes, falseCount } = measurePartition(warm(count), cutCount);
  sayTime(count, `${cutCount} are cut off, and all suspect the other side`, splitMs);
  say(`${count} simulated: sent by each agent until then`, bytes, 'B/s');
  sayTime(count, 'no suspects are left after the partition heals', healMs);
  say(`${count} simulated: false suspicions within a side`, falseCount, '');
}

function warm(count: number, seed = 1): GossipCluster {
  const cluster = new GossipCluster(count, { seed });
  cluster.run(WARM_UP_MS);
  return cluster;
}

function sayTime(count: number, what: string, ms: number): void {
  say(`${count} simulated: ${what}`, ms / 1000, 's');
}

function sayTimes(
  count: number,
  what: string,
  trials: number,
  measure: (trial: number) => number,
): void {
  const times = Array.from({ length: trials }, (_, trial) => measure(trial));
  sayTime(count, `${what}, median of ${trials}`, median(times));
  sayTime(count, `${what}, worst`, Math.max(...times));
}
