// Scenes with firewalls that only block UDP or TCP.

import type { Scene } from './scene.ts';
import { range } from './simulation.ts';

const OPENED_MS = 60_000;

export const udpBlocked: Scene = {
  name: 'udp-blocked',
  story:
    'a firewall blocks UDP between one host and the others, but not TCP: the host does not become a member until the firewall is open',
  nodes: 3,
  nodesMin: 2,
  untilMs: 120_000,
  play(sim) {
    const behind = sim.nodes - 1;
    sim.usual();
    sim.injectFault(0, OPENED_MS, {
      kind: 'udp-blocked',
      side: [behind],
      otherSide: range(0, behind),
    });
    sim.calm(OPENED_MS);
  },
};

export const tcpBlocked: Scene = {
  name: 'tcp-blocked',
  story: 'a firewall blocks TCP between two halves, but not UDP: no member is declared failed',
  nodes: 4,
  nodesMin: 2,
  untilMs: 160_000,
  play(sim) {
    const middle = sim.nodes >> 1;
    sim.usual();
    sim.joined(19_000);
    sim.injectFault(20_000, 80_000, {
      kind: 'tcp-blocked',
      side: range(0, middle),
      otherSide: range(middle, sim.nodes),
    });
    sim.calm(80_000);
    sim.forbid('member-failed', 'member-left', 'member-stopped');
  },
};
