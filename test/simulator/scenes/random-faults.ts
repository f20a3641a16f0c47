// The workhorse scene, which we play with thousands of seeds. Three to nine voters and a few other
// members suffer at least three random faults. Once those are over, every member must become
// quorate again, under one leader.

import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range } from './simulation.ts';

const QUIET_MS = 2000;
/** The length of the final period without faults, in which the members have to converge. */
const CALM_MS = 16_000;
const RECOVERED_MS = 14_000;

export const randomFaults: Scene = {
  name: 'random-faults',
  story:
    'three to nine voters and a few other members suffer random faults; I1 to I10 hold ' +
    'throughout, and L1 and L5 afterward',
  nodes: null,
  nodesMin: 3,
  untilMs: 32_000,
  play(sim) {
    const { random, world } = sim;
    const voters = Math.min(9, sim.nodes);
    const others = sim.nodes - voters + random.below(2);
    const seeds = range(0, voters).map(nameOf).map(seedOf);
    sim.addHosts(() => ({ seeds }), voters + others + 1);
    world.bootstrapTogether(
      world.hosts.slice(0, voters),
      world.hosts.slice(voters, voters + others),
    );
    world.links.capture(256, 7);
    const healedMs = Math.max(QUIET_MS + 1000, sim.untilMs - CALM_MS);
    // The last host stays off for now, so that a `join` fault has a new host to start.
    for (const index of range(0, voters + others)) {
      sim.at(random.unit() * 500, () => sim.host(index).start());
    }
    sim.injectRandomFaults(QUIET_MS, healedMs);
    sim.calm(healedMs);
    sim.recovered(healedMs, RECOVERED_MS);
  },
};
