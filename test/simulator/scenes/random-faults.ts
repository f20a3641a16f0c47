// The main scene, which we play with thousands of random seeds. Three to nine voters and a few
// other members suffer at least three random faults. Afterward, every member must become quorate
// again, under one leader.

import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range } from './simulation.ts';

const FAULTS_FROM_MS = 2000;
/** The faults end this long before `untilMs`. The member lists get a little longer to converge. */
const CALM_MS = 16_000;
const RECOVERY_TIMEOUT_MS = 14_000;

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
    const voterCount = Math.min(9, sim.nodes);
    const nonVoterCount = sim.nodes - voterCount + random.below(2);
    const seeds = range(0, voterCount).map(nameOf).map(seedOf);
    sim.addHosts(() => ({ seeds }), voterCount + nonVoterCount + 1);
    world.bootstrapTogether(
      world.hosts.slice(0, voterCount),
      world.hosts.slice(voterCount, voterCount + nonVoterCount),
    );
    // Record every seventh packet and keep the last 256, for `replay` faults.
    world.links.capture(256, 7);
    const healedMs = Math.max(FAULTS_FROM_MS + 1000, sim.untilMs - CALM_MS);
    // The last host stays off for now, so that a `join` fault has a new host to start.
    for (const index of range(0, voterCount + nonVoterCount)) {
      sim.at(random.unit() * 500, () => sim.host(index).start());
    }
    sim.injectRandomFaults(FAULTS_FROM_MS, healedMs);
    sim.extendTo(healedMs + sim.convergenceMs + 1000);
    const { endMs } = sim;
    sim.expectConvergence(healedMs, endMs);
    sim.expectRecovery(healedMs, RECOVERY_TIMEOUT_MS, endMs);
  },
};
