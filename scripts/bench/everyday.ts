// How soon every list of a simulated fleet is right after ordinary changes. Each figure is the
// worst of three seeds, except that fleets above 1,000 hosts play other scenes, once.

import type { GossipCluster } from '../../test/simulator/membership/cluster.ts';
import {
  everydayFleet,
  onTwoCores,
  play,
  type Scene,
} from '../../test/simulator/membership/everyday.ts';
import { measureAlone } from './huge-fleet.ts';
import { rounded, say } from './say.ts';

const AT_ANY_SIZE: readonly Scene[] = [
  'a fifth withdraw a tag',
  'all change a tag',
  'a fifth stop',
  'a fifth join',
  'a fifth restart',
  'a fifth restart at new addresses',
];

const IN_HUGE_FLEETS: readonly Scene[] = [
  'a fifth join',
  'ten minutes of crashes and restarts',
  'a fifth withdraw a tag',
];

export function simulatedEveryday(sizes: readonly number[]): void {
  const fleetOf = (size: number) => (seed: number) => everydayFleet(size, { seed });
  for (const size of sizes) {
    if (size <= 1000) for (const scene of AT_ANY_SIZE) sayWorst(`${size}`, scene, fleetOf(size));
    else for (const scene of IN_HUGE_FLEETS) measureAlone(() => playInHugeFleet(size, scene));
  }
  sayWorst('200', 'changes during a partition, after its repair', fleetOf(200));
  sayWorst('100', 'a quarter move while others are paused', fleetOf(100));
  sayWorst('70 on two cores', 'all change a tag at once', (seed) => onTwoCores(fleetOf(70)(seed)));
}

function playInHugeFleet(size: number, scene: Scene): void {
  const laterCount = Math.ceil(size / 5);
  const cluster = everydayFleet(size, { start: 'compact', laterCount });
  sayWorst(`${size}`, scene, () => cluster, [1]);
  const rollCalls = cluster.hosts.map(({ membership }) => membership.stats.get('roll_calls'));
  say('  false suspicions', cluster.suspicions.length, '');
  say('  roll calls, at most', Math.max(...rollCalls), '');
}

function sayWorst(
  fleet: string,
  scene: Scene,
  start: (seed: number) => GossipCluster,
  seeds = [1, 2, 3],
): void {
  const outcomes = seeds.map((seed) => play(start(seed), scene));
  const { ms, datagrams, messages } = outcomes.reduce((a, b) => (b.ms > a.ms ? b : a));
  say(`${fleet}: ${scene}`, ms / 1000, 's');
  const kinds = Object.entries(messages).map(([kind, count]) => `${kind} ${rounded(count)}`);
  process.stdout.write(`  ${rounded(datagrams)} datagrams each: ${kinds.sort().join(', ')}\n`);
}
