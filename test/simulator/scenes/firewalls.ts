// Scenes in which a firewall blocks only UDP or only TCP.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

/** The time at which the firewall starts to let UDP through. */
const OPENED_AT_MS = 60_000;

export const udpBlocked: Scene = {
  name: 'udp-blocked',
  story: 'a firewall blocks UDP between one host and the rest; the host joins once it is opened',
  nodes: 3,
  nodesMin: 2,
  untilMs: 120_000,
  play(sim) {
    const blocked = sim.nodes - 1;
    sim.startNewCluster();
    sim.injectFault(0, OPENED_AT_MS, {
      kind: 'udp-blocked',
      side: [blocked],
      otherSide: range(0, blocked),
    });
    sim.expectConvergence(OPENED_AT_MS);
  },
};

export const tcpBlocked: Scene = {
  name: 'tcp-blocked',
  story: 'a firewall blocks TCP between two halves of the cluster; nobody is declared failed',
  nodes: 4,
  nodesMin: 2,
  untilMs: 160_000,
  play(sim) {
    const middle = sim.nodes >> 1;
    sim.startNewCluster();
    sim.expectAllJoined(19_000);
    sim.injectFault(20_000, 80_000, {
      kind: 'tcp-blocked',
      side: range(0, middle),
      otherSide: range(middle, sim.nodes),
    });
    sim.expectConvergence(80_000);
    sim.forbidEvents('member-failed', 'member-left', 'member-stopped');
  },
};
