// R14: a switch holds back every packet for 15 seconds, and then delivers most of them twice.
//
// A voter answers hundreds of heartbeats at once, which `no-storms` once took for a storm. But each
// gets a single answer, and those answers set off nothing further.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { range, Simulation } from '../simulator/scenes/simulation.ts';
import { World } from '../simulator/world/world.ts';

const HOSTS = 10;

test('answering a backlog of heartbeats does not start a storm', () => {
  const world = new World({ seed: 1, profile: 'lan', hasWorkloads: false });
  const sim = new Simulation(world, HOSTS, Number.POSITIVE_INFINITY);
  sim.startExistingCluster(5, () => ({ seeds: [] }));
  const everywhere = { from: range(0, HOSTS), to: range(0, HOSTS) };
  sim.injectFault(10_000, 25_000, { kind: 'stall', ...everywhere });
  sim.injectFault(24_000, 26_000, { kind: 'duplication', ...everywhere, probability: 0.9 });

  const countDatagrams = (fromMs: number, untilMs: number): number => {
    let count = 0;
    world.run(fromMs);
    world.links.onSent = () => count++;
    world.run(untilMs);
    return count;
  };
  const after = countDatagrams(28_000, 30_000);
  // The young cluster sent less before the fault than it does at rest, so we compare with later.
  const atRest = countDatagrams(50_000, 52_000);

  expect(world.violation).toBeNull();
  expect(after).toBeLessThan(1.5 * atRest);
  expect(world.hosts.filter(({ isQuorate }) => isQuorate)).toHaveLength(HOSTS);
});
