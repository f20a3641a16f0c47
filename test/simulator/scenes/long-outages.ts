// Scenes in which the network stays bad for a whole day: a partition, and steady packet loss.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

const HOUR_MS = 3_600_000;
const CUT_MS = 20_000;

export const longPartition: Scene = {
  name: 'long-partition',
  story:
    'a partition lasts 25 hours, longer than failed members stay listed; afterward, everyone ' +
    'shows everyone as alive again',
  nodes: 3,
  untilMs: CUT_MS + 25 * HOUR_MS + 120_000,
  profile: 'wan',
  play(sim) {
    // `side` is the majority.
    const middle = (sim.nodes >> 1) + 1;
    const side = range(0, middle);
    const otherSide = range(middle, sim.nodes);
    const healMs = CUT_MS + 25 * HOUR_MS;
    sim.bootstrapped(sim.nodes);
    sim.joined(CUT_MS - 1);
    sim.injectFault(CUT_MS, healMs, { kind: 'partition', side, otherSide });
    sim.expectMemberState(CUT_MS + sim.verdictMs, side, otherSide, 'failed');
    // The minority can't declare anybody failed, and only suspects the others. We allow it more
    // time, because it has to lose its lease first.
    sim.expectMemberState(CUT_MS + 2 * sim.verdictMs, otherSide, side, 'suspect');
    sim.calm(healMs);
  },
};

const NODES_MIN = 3;
const NODES_MAX = 15;
/** The time by which all hosts must be quorate, and at which the packet loss begins. */
const BOOTSTRAPPED_MS = 10_000;

export const calmLoss: Scene = {
  name: 'calm-loss',
  story:
    '3 to 15 hosts, depending on the seed, lose 20% of their packets for a day; nobody is ' +
    'fenced (L4) or declared failed, and no voter is replaced',
  nodes: (seed) => NODES_MIN + ((seed + NODES_MAX - NODES_MIN) % (NODES_MAX - NODES_MIN + 1)),
  nodesMin: NODES_MIN,
  untilMs: 24 * HOUR_MS,
  play(sim) {
    const all = range(0, sim.nodes);
    sim.bootstrapped(Math.min(sim.world.maxVoters, sim.nodes));
    sim.expectQuorate(BOOTSTRAPPED_MS - 1, all);
    sim.injectFault(BOOTSTRAPPED_MS, sim.untilMs + 1, {
      kind: 'loss',
      from: all,
      to: all,
      probability: 0.2,
    });
    sim.forbid('fenced', 'member-failed', 'member-left', 'member-stopped');
    sim.at(BOOTSTRAPPED_MS, () => sim.forbid('voter-added', 'leader-changed'));
    sim.expectQuorate(sim.untilMs - 1, all);
  },
};
