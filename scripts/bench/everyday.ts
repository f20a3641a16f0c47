// How soon every list of a simulated fleet is right after ordinary changes. Each figure is the
// worst of three seeds, except that fleets above 1,000 hosts play one scene once.

import type { GossipCluster } from '../../test/simulator/membership/cluster.ts';
import {
  everydayFleet,
  onTwoCores,
  play,
  type Scene,
} from '../../test/simulator/membership/everyday.ts';
import { rounded, say } from './say.ts';

const AT_ANY_SIZE: readonly Scene[] = [
  'a fifth withdraw a tag',
  'all change a tag',
  'a fifth stop',
  'a fifth join',
  'a fifth restart',
  'a fifth restart at new addresses',
];

export function simulatedEveryday(sizes: readonly number[]): void {
  const fleetOf = (size: number) => (seed: number) => everydayFleet(size, { seed });
  for (const size of sizes) {
    if (size <= 1000) for (const scene of AT_ANY_SIZE) sayWorst(`${size}`, scene, fleetOf(size));
    else sayWorst(`${size}`, AT_ANY_SIZE[0]!, () => everydayFleet(size, { start: 'compact' }), [1]);
  }
  sayWorst('200', 'changes during a partition, after its repair', fleetOf(200));
  sayWorst('100', 'a quarter move while others are paused', fleetOf(100));
  sayWorst('70 on two cores', 'all change a tag at once', (seed) => onTwoCores(fleetOf(70)(seed)));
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
