// Random faults in a small cluster, which all end at the same time, and then no faults.

import type { Scene } from './scene.ts';

const JOINED_MS = 12_000;
/** The time that the member lists need to agree, and some more to check that they stay so. */
const CALM_MS = 30_000;

export const chaos: Scene = {
  name: 'chaos',
  story:
    'three to twelve hosts with random faults, which all end at the same time: the safety rules hold throughout, and all members agree afterwards',
  nodes: null,
  nodesMin: 2,
  untilMs: 70_000,
  play(sim) {
    // All hosts are seeds of all others, so a host that lost its disk finds the cluster on any other host.
    sim.addHosts((index) => ({ isFounder: index === 0 }));
    sim.startHosts(1000 * sim.random.unit());
    sim.joined(JOINED_MS - 1);
    const healedMs = Math.max(JOINED_MS + 1000, sim.untilMs - CALM_MS);
    sim.injectRandomFaults(JOINED_MS, healedMs);
    sim.calm(healedMs);
  },
};
