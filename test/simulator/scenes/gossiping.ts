// Scenes that only gossip can get right. Members without a vote send their heartbeats to the voters
// alone, and the cluster state knows nothing about values.

import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

const VOTERS = 3;
const NODES = 7;
const OTHERS = range(VOTERS, NODES);

/** The change is announced only once, and that packet is lost, so only a later push reveals it. */
function setValueWhileCutOff(sim: Simulation): void {
  const owner = NODES - 1;
  sim.isolate(40_000, 40_300, owner);
  sim.command(40_100, owner, { kind: 'set-values', changes: { color: 'green' } });
  for (const host of OTHERS.map((index) => sim.host(index))) {
    sim.expectTrue(55_000, `${host.name} has the value of ${nameOf(owner)}`, () => {
      return (
        host.process?.node.member(nameOf(owner), host.clock.nowMs())?.values.get('color') ===
        'green'
      );
    });
  }
  const names = OTHERS.map(nameOf);
  sim.world.expectOfEvents('no running host is suspected', (_host, event) => {
    return (
      sim.world.nowMs < 30_000 || event.type !== 'member-suspect' || !names.includes(event.member)
    );
  });
}

export const gossipWithMajority: Scene = {
  name: 'gossip-with-majority',
  story:
    'a member sets a value during a brief outage: the others get it anyway, and nobody is suspected',
  nodes: NODES,
  untilMs: 60_000,
  play(sim) {
    sim.bootstrapped(VOTERS, (index) => ({ hasVoterRole: index < VOTERS }));
    setValueWhileCutOff(sim);
    sim.expectMemberState(55_000, OTHERS, range(0, NODES), 'alive');
  },
};

export const gossipWithoutMajority: Scene = {
  name: 'gossip-without-majority',
  story:
    'all voters die, and a member sets a value during a brief outage: the others get it anyway, and suspect only the voters',
  nodes: NODES,
  untilMs: 60_000,
  play(sim) {
    sim.bootstrapped(VOTERS, (index) => ({ hasVoterRole: index < VOTERS }));
    for (const voter of range(0, VOTERS)) sim.at(20_000, () => sim.host(voter).crash());
    setValueWhileCutOff(sim);
    sim.expectMemberState(55_000, OTHERS, range(0, VOTERS), 'suspect');
    sim.expectMemberState(55_000, OTHERS, OTHERS, 'fenced');
  },
};
