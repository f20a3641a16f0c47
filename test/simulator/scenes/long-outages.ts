// Scenes in which the network stays bad for a whole day: a partition, and steady packet loss.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

const HOUR_MS = 3_600_000;
const PARTITION_AT_MS = 20_000;

export const longPartition: Scene = {
  name: 'long-partition',
  story:
    'a partition lasts 25 hours, longer than failed members stay listed; afterward, everyone ' +
    'shows everyone as alive again',
  nodes: 3,
  untilMs: PARTITION_AT_MS + 25 * HOUR_MS + 120_000,
  profile: 'wan',
  play(sim) {
    const majoritySize = (sim.nodes >> 1) + 1;
    const majority = range(0, majoritySize);
    const minority = range(majoritySize, sim.nodes);
    const healMs = PARTITION_AT_MS + 25 * HOUR_MS;
    sim.startExistingCluster(sim.nodes);
    sim.expectAllJoined(PARTITION_AT_MS - 1);
    sim.injectFault(PARTITION_AT_MS, healMs, {
      kind: 'partition',
      side: majority,
      otherSide: minority,
    });
    sim.expectMemberState(PARTITION_AT_MS + sim.verdictMs, majority, minority, 'failed');
    // The minority can't declare anybody failed, and only suspects the others. We allow the
    // minority more time, because its hosts have to lose their leases first.
    sim.expectMemberState(PARTITION_AT_MS + 2 * sim.verdictMs, minority, majority, 'suspect');
    sim.expectConvergence(healMs);
  },
};

const HOST_COUNT_MIN = 3;
const HOST_COUNT_MAX = 15;
/** The time by which all hosts must be quorate, and at which the packet loss begins. */
const LOSS_FROM_MS = 10_000;

export const calmLoss: Scene = {
  name: 'calm-loss',
  story:
    '3 to 15 hosts, depending on the seed, lose 20% of their packets for a day; nobody is ' +
    'fenced (L4) or declared failed, and no voter is replaced',
  // Random seed 1 gives HOST_COUNT_MIN hosts, seed 2 one more, and so on, wrapping around after
  // HOST_COUNT_MAX.
  nodes: (seed) =>
    HOST_COUNT_MIN +
    ((seed + HOST_COUNT_MAX - HOST_COUNT_MIN) % (HOST_COUNT_MAX - HOST_COUNT_MIN + 1)),
  nodesMin: HOST_COUNT_MIN,
  untilMs: 24 * HOUR_MS,
  play(sim) {
    const allHosts = range(0, sim.nodes);
    sim.startExistingCluster(Math.min(sim.world.maxVoters, sim.nodes));
    sim.expectQuorate(LOSS_FROM_MS - 1, allHosts);
    sim.injectFault(LOSS_FROM_MS, sim.untilMs + 1, {
      kind: 'loss',
      from: allHosts,
      to: allHosts,
      probability: 0.2,
    });
    sim.forbidEvents('fenced', 'member-failed', 'member-left', 'member-stopped');
    sim.at(LOSS_FROM_MS, () => sim.forbidEvents('voter-added', 'leader-changed'));
    sim.expectQuorate(sim.untilMs - 1, allHosts);
  },
};
