// The scene for thousands of seeds: a cluster of three to nine voters and some other members, and at least three random faults. All faults
// end at the same time. Then all members must become quorate again, with one leader.

import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range } from './simulation.ts';

const QUIET_MS = 2000;
/** The time that the members need to agree after the faults. */
const CALM_MS = 16_000;
const RECOVERED_MS = 14_000;

export const randomFaults: Scene = {
  name: 'random-faults',
  story:
    'three to nine voters and some other members, with random faults, which all end at the same time: I1 to I10 hold throughout, and L1 and L5 afterwards',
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
    // The last host joins when a fault says so, or never.
    for (const index of range(0, voters + others))
      sim.at(random.unit() * 500, () => sim.host(index).start());
    sim.injectRandomFaults(QUIET_MS, healedMs);
    sim.calm(healedMs);
    sim.recovered(healedMs, RECOVERED_MS);
  },
};
