// Scenes whose outcome depends on gossip alone. They check what members without a vote know about
// each other, and how their *values*, such as tags, spread. Nothing else could carry that
// information: such members send their heartbeats only to the voters, and the cluster state
// contains no values.

import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

const VOTERS = 3;
const NODES = 7;
const OTHERS = range(VOTERS, NODES);

/**
 * Has the last host set a value while it is briefly cut off. Requires that every non-voter gets the
 * value anyway, and that none of them is suspected.
 *
 * The change is announced only once, and that announcement is lost, so only a later round of gossip
 * can reveal it.
 */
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

/**
 * The number of hosts in the large scenes. They are too many to fit into one gossip digest, and too
 * many to probe one by one.
 */
const FLEET = 80;

/** Starts gossip-only hosts, which join through the first three. */
function startFleet(sim: Simulation): void {
  const seeds = range(0, 3).map(nameOf).map(seedOf);
  sim.addHosts(() => ({ isGossipOnly: true, hasVoterRole: false, seeds }));
  sim.startHosts(2000);
}

export const missedNews: Scene = {
  name: 'missed-news',
  story: 'five of 80 gossip-only hosts miss twenty changes, and have them all two seconds later',
  nodes: FLEET,
  untilMs: 14_000,
  play(sim) {
    startFleet(sim);
    const owners = range(10, 30);
    for (const owner of owners) {
      sim.command(10_000, owner, { kind: 'set-values', changes: { color: 'green' } });
    }
    for (const host of range(5, 10).map((index) => sim.host(index))) {
      sim.isolate(10_000, 10_800, host.index);
      const colorOf = (owner: number) =>
        host.process?.node.member(nameOf(owner), host.clock.nowMs())?.values.get('color');
      sim.expectTrue(12_800, `${host.name} has every change`, () =>
        owners.every((owner) => colorOf(owner) === 'green'),
      );
    }
  },
};

export const deadRack: Scene = {
  name: 'dead-rack',
  story: '35 of 80 gossip-only hosts die at once, and every list is right six seconds later',
  nodes: FLEET,
  untilMs: 17_000,
  play(sim) {
    startFleet(sim);
    const [survivors, dead] = [range(0, 45), range(45, FLEET)];
    for (const host of dead) sim.at(10_000, () => sim.host(host).crash());
    sim.expectMemberState(16_000, survivors, dead, 'suspect');
    sim.expectMemberState(16_000, survivors, survivors, 'alive');
  },
};
