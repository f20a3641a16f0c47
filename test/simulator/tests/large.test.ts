// Effects that only appear in clusters with more than a few dozen members.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { runScene } from '../run.ts';
import { findScene, Simulation } from '../scenes/index.ts';
import { World } from '../world/world.ts';

test('a cluster that grows to 80 members causes no false suspicion', () => {
  expect(runScene({ seed: 1, scene: 'steady', nodes: 80, untilMs: 40_000 }).violation).toBeNull();
});

// The seed picks the variant. The full set of checkers would take minutes.
test.each([
  ['a young cluster joins an older one', 'neighbors', 1],
  ['an established cluster stops amid flapping and delays', 'neighbors+failover-delay', 2],
])('among 100 hosts, %s', (_claim, name, seed) => {
  const scene = findScene(name)!;
  const world = new World({ seed, profile: 'lan', rules: 'few' });
  scene.play(new Simulation(world, 100, scene.untilMs, seed));
  world.run(scene.untilMs);
  expect(world.violation).toBeNull();
  const working = world.hosts.filter(({ isQuorate }) => isQuorate);
  expect(new Set(working.map(({ process }) => process?.node.clusterId)).size).toBe(1);
});
