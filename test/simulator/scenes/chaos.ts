// A small cluster forms, suffers random faults, and then gets a period without faults in which its
// member lists have to converge.

import type { Scene } from './scene.ts';

/** The time by which all hosts must have joined, and at which the faults may begin. */
const JOINED_BY_MS = 12_000;
/**
 * The length of the final period without faults. The member lists must converge in this time, and
 * then stay in agreement.
 */
const CALM_MS = 30_000;

export const chaos: Scene = {
  name: 'chaos',
  story:
    'a small cluster suffers random faults; the safety invariants hold throughout, and all ' +
    'members agree afterward',
  nodes: null,
  nodesMin: 2,
  untilMs: 70_000,
  play(sim) {
    // Every host is told to join all the others, so a host that loses its disk can find the cluster
    // through any of them.
    sim.addHosts((index) => ({ isFounder: index === 0 }));
    sim.startHosts(1000 * sim.random.unit());
    sim.expectAllJoined(JOINED_BY_MS - 1);
    const healedMs = Math.max(JOINED_BY_MS + 1000, sim.untilMs - CALM_MS);
    sim.injectRandomFaults(JOINED_BY_MS, healedMs);
    sim.expectConvergence(healedMs);
  },
};
