// Scenes whose outcome depends on gossip alone. They check what non-voters know about each other,
// and how their *values*, such as tags, spread. Only gossip carries this information: non-voters
// renew their leases only with the voters, and the state that the voters agree on contains no
// values.

import { seedOf } from '../world/world.ts';
import type { Scene } from './scene.ts';
import { nameOf, range, type Simulation } from './simulation.ts';

const VOTER_COUNT = 3;
const HOST_COUNT = 7;
const NON_VOTERS = range(VOTER_COUNT, HOST_COUNT);

/**
 * Makes the last host set a value while it is briefly cut off. The host announces the change only
 * once, and that packet is lost, so a later round of gossip has to spread the value.
 *
 * Requires that every non-voter gets the value, and that no non-voter is suspected from 30 s on.
 */
function setValueWhileCutOff(sim: Simulation): void {
  const owner = HOST_COUNT - 1;
  sim.isolate(40_000, 40_300, owner);
  sim.command(40_100, owner, { kind: 'set-values', changes: { color: 'green' } });
  for (const host of NON_VOTERS.map((index) => sim.host(index))) {
    sim.expectTrue(55_000, `${host.name} has the value of ${nameOf(owner)}`, () => {
      return (
        host.process?.node.member(nameOf(owner), host.clock.nowMs())?.values.get('color') ===
        'green'
      );
    });
  }
  const names = NON_VOTERS.map(nameOf);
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
  nodes: HOST_COUNT,
  untilMs: 60_000,
  play(sim) {
    sim.startExistingCluster(VOTER_COUNT, (index) => ({ hasVoterRole: index < VOTER_COUNT }));
    setValueWhileCutOff(sim);
    sim.expectMemberState(55_000, NON_VOTERS, range(0, HOST_COUNT), 'alive');
  },
};

export const gossipWithoutMajority: Scene = {
  name: 'gossip-without-majority',
  story:
    'all voters die, and a member sets a value during a brief outage: the others get it anyway, and suspect only the voters',
  nodes: HOST_COUNT,
  untilMs: 60_000,
  play(sim) {
    sim.startExistingCluster(VOTER_COUNT, (index) => ({ hasVoterRole: index < VOTER_COUNT }));
    for (const voter of range(0, VOTER_COUNT)) sim.at(20_000, () => sim.host(voter).crash());
    setValueWhileCutOff(sim);
    sim.expectMemberState(55_000, NON_VOTERS, range(0, VOTER_COUNT), 'suspect');
    sim.expectMemberState(55_000, NON_VOTERS, NON_VOTERS, 'fenced');
  },
};

/**
 * The number of hosts in the large scenes: too many for all their heartbeat counters to fit into
 * one gossip packet, or to probe one by one.
 */
const FLEET_SIZE = 80;

/** Starts gossip-only hosts, which join through the first three. */
function startFleet(sim: Simulation): void {
  const seeds = range(0, 3).map(nameOf).map(seedOf);
  sim.addHosts(() => ({ isGossipOnly: true, hasVoterRole: false, seeds }));
  sim.startHosts(2000);
}

export const missedNews: Scene = {
  name: 'missed-news',
  story: 'five of 80 gossip-only hosts miss twenty changes, and have them all two seconds later',
  nodes: FLEET_SIZE,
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
  nodes: FLEET_SIZE,
  untilMs: 17_000,
  play(sim) {
    startFleet(sim);
    const [survivors, dead] = [range(0, 45), range(45, FLEET_SIZE)];
    for (const host of dead) sim.at(10_000, () => sim.host(host).crash());
    sim.expectMemberState(16_000, survivors, dead, 'suspect');
    sim.expectMemberState(16_000, survivors, survivors, 'alive');
  },
};
