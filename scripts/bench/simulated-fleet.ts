// How soon every list of a gossip-only fleet is right when many hosts fail. Each figure is the
// worst of three seeds, except that fleets above 1,000 hosts run fewer scenes, once.

import { GossipCluster } from '../../test/simulator/membership/cluster.ts';
import { measureConvergenceMs, measureCrashMs } from '../../test/simulator/membership/figures.ts';
import {
  bridgedHalves,
  cutOff,
  DATAGRAM_MS,
  heal,
  massFailure,
  moveThreeFarAway,
  observeUntil,
  split,
  suspicionsWithinSides,
  warmFleet,
} from '../../test/simulator/membership/fleet-figures.ts';
import { measureAlone, sayCost } from './huge-fleet.ts';
import { say } from './say.ts';

const SEEDS = [1, 2, 3];
const LOSS_MS = 30_000;

type Figure = readonly [label: string, value: number, unit: string];

export function simulatedFleet(sizes: readonly number[]): void {
  for (const size of sizes) {
    if (size > 1000) {
      measureAlone(() => hugeFleetDies(size));
      measureAlone(() => hugeFleetSplits(size));
      continue;
    }
    sayWorst((seed) => fifthDies(warmFleet(size, { seed })));
    for (const share of [1 / 3, 1 / 2]) {
      sayWorst((seed) => partition(warmFleet(size, { seed }), Math.floor(share * size)));
    }
    for (const count of [1, 3, 10, 20, 40].filter((count) => 2 * count < size)) {
      sayWorst((seed) => smallMinority(size, count, seed));
    }
    sayWorst((seed) => loss(warmFleet(size, { seed })));
  }
  for (const scene of [bridge, distantHosts, massStart]) sayWorst(scene);
}

function hugeFleetDies(size: number): void {
  const cluster = warmFleet(size, { start: 'compact' });
  say(`one of ${size} crashes: every list is right`, measureCrashMs(cluster) / 1000, 's');
  sayCost();
  for (const figure of fifthDies(cluster)) say(...figure);
}

function hugeFleetSplits(size: number): void {
  const cluster = warmFleet(size, { start: 'compact' });
  const count = Math.floor(size / 2);
  cluster.isWorthRecording = (by, of) => by < count === of < count;
  const { ms, peakSent } = split(cluster, count);
  say(`${count} of ${size} are split off: every list is right`, ms / 1000, 's');
  say('  peak, sent by the average host', peakSent, 'datagrams/s');
  say('  false suspicions', cluster.suspicions.length, '');
  sayCost();
  cluster.run(5000);
  say('  after the repair', heal(cluster).ms / 1000, 's');
  say('  false suspicions by then', cluster.suspicions.length, '');
}

function sayWorst(measure: (seed: number) => Figure[]): void {
  const runs = SEEDS.map(measure);
  for (const [i, [label, , unit]] of runs[0]!.entries()) {
    say(label, Math.max(...runs.map((figures) => figures[i]![1])), unit);
  }
}

function fifthDies(cluster: GossipCluster): Figure[] {
  const size = cluster.hosts.length;
  const { ms, peakSent, peakReceived, cutOff } = massFailure(cluster, Math.floor(size / 5));
  return [
    [`a fifth of ${size} die: every list is right`, ms / 1000, 's'],
    ['  peak, sent by the average host', peakSent, 'datagrams/s'],
    ['  peak, received by the busiest host', peakReceived, 'datagrams/s'],
    ['  false suspicions', cluster.suspicions.length, ''],
    ['  cut off', cutOff.size, 'hosts'],
  ];
}

function partition(cluster: GossipCluster, count: number): Figure[] {
  const { ms, cutOff } = split(cluster, count);
  cluster.run(5000);
  return [
    [`${count} of ${cluster.hosts.length} are split off: every list is right`, ms / 1000, 's'],
    ['  cut off', cutOff.size, 'hosts'],
    ['  after the repair', heal(cluster).ms / 1000, 's'],
    ['  false suspicions', suspicionsWithinSides(cluster, count).length, ''],
  ];
}

/** Only the minority runs, and it has no seed through which its hosts could find each other. */
function smallMinority(size: number, runningCount: number, seed: number): Figure[] {
  const cluster = new GossipCluster(size, { runningCount, seed });
  for (const { upperLayer } of cluster.running) upperLayer.seeds = () => [];
  const { ms } = cutOff(cluster, runningCount);
  return [
    [`${runningCount} of ${size} are cut off: the last one knows`, ms / 1000, 's'],
    ['  every list is right', (ms + split(cluster, runningCount).ms) / 1000, 's'],
  ];
}

function loss(cluster: GossipCluster): Figure[] {
  cluster.network.lossOf = () => 0.3;
  const { cutOff } = observeUntil(cluster, () => false, LOSS_MS);
  return [
    [`${cluster.hosts.length} at 30 % loss: cut off`, cutOff.size, 'hosts'],
    ['  false suspicions', cluster.suspicions.length, ''],
  ];
}

function bridge(seed: number): Figure[] {
  const { cutOff } = bridgedHalves(warmFleet(40, { seed }), 1);
  return [['halves of 40 meet through one host: cut off', cutOff.size, 'hosts']];
}

function distantHosts(seed: number): Figure[] {
  const cluster = warmFleet(60, { seed });
  moveThreeFarAway(cluster);
  cluster.suspicions.length = 0;
  massFailure(cluster, 12);
  return [['12 of 60 die beside distant hosts: false suspicions', cluster.suspicions.length, '']];
}

function massStart(seed: number): Figure[] {
  const cluster = new GossipCluster(100, { seed, start: 'cold' });
  cluster.network.datagramMs = DATAGRAM_MS;
  return [['100 start at once: every list is complete', measureConvergenceMs(cluster) / 1000, 's']];
}
