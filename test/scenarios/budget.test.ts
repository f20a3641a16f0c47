// R14: on a tight budget, a host still finds the one bridge that works before its lease ends (L1),
// and then stays with it.

import { expect, test } from 'vitest';
import { authoredMessageOf } from '../simulator/checkers/checker.ts';
import { range } from '../simulator/scenes/simulation.ts';
import { atRest } from '../simulator/script/setups.ts';
import { bareCluster } from '../simulator/tests/bare-cluster.ts';

const HOSTS = 24;
const VOTERS = 7;
const LONER = HOSTS - 1;

/** Cuts off `side`, apart from one bridge. Returns whom the loner asks once things have settled. */
function cutOff(seed: number, side: readonly number[], bridge: number) {
  const { sim, world, eventsOfType } = bareCluster(seed, HOSTS, VOTERS);
  const otherSide = range(0, HOSTS).filter((host) => host !== bridge && !side.includes(host));
  const cutMs = sim.random.between(6000, 7000);
  sim.injectFault(cutMs, cutMs + 10_000, { kind: 'bridge', bridge: [bridge], side, otherSide });
  world.run(cutMs);
  let isHeardEarly = false;
  world.links.onSent = (from, to) => {
    isHeardEarly ||= from === bridge && to === LONER && world.nowMs < cutMs + 1500;
  };
  world.run(cutMs + 3500);
  // A heartbeat whose own timer is late counts as overdue, and also goes to one other member.
  world.drawTimerDelayMs = () => 0;
  world.run(cutMs + 5000);

  const asked = new Set<string>();
  world.watcher!.stepped = (host, effects) => {
    for (const effect of host.index === LONER ? effects : []) {
      if (effect.kind !== 'send' || effect.envelope.message.kind !== 'relayed') continue;
      if (authoredMessageOf(effect.envelope) !== null) for (const to of effect.to) asked.add(to);
    }
  };
  world.run(cutMs + 8000);
  expect(world.violation).toBeNull();
  return {
    isHeardEarly,
    fenced: eventsOfType('fenced').map(({ member }) => member),
    helpers: world.hosts.filter(({ address }) => asked.has(address)).map(({ index }) => index),
  };
}

test.for([
  { who: 'a voter', side: [LONER] },
  { who: 'one of the three voters that it hears', side: [0, 1, 20, 21, 22, LONER] },
])('a host finds its only bridge in time if that is $who', { tags: 'slow' }, ({ side }) => {
  for (const seed of range(1, 8)) {
    expect(cutOff(seed, side, 3)).toMatchObject({ fenced: [], helpers: [3] });
  }
});

// A host that hears nobody takes it for an outage, and it only hears such a bridge when gossip
// happens to connect them. In about one run of ten, its lease is all but over by then.
test('it finds an ordinary member too, and in time if it hears it early', { tags: 'slow' }, () => {
  const runs = range(1, 11).map((seed) => cutOff(seed, [LONER], 12));
  for (const { helpers } of runs) expect(helpers).toEqual([12]);
  const early = runs.filter(({ isHeardEarly }) => isHeardEarly);
  expect(early.length).toBeGreaterThan(0);
  expect(early.flatMap(({ fenced }) => fenced)).toEqual([]);
});

// Bridges once paid for everything that they forwarded while they needed a bridge themselves.
test('in a ring of zones, hosts that need a bridge still act as one', { tags: 'slow' }, () => {
  const { world, eventsOfType } = bareCluster(1, 3 * VOTERS, VOTERS);
  const areNeighbors = (a: number, b: number): boolean =>
    [0, 1, VOTERS - 1].includes(Math.abs(a - b) % VOTERS);
  world.links.extraDelayMs = (from, to) =>
    world.nowMs < 6000 || areNeighbors(from, to) ? 0 : null;
  world.run(26_000);
  expect(eventsOfType('fenced')).toEqual([]);
});

// A host once forgot whom it could hear after each ack, so a few lost packets cost it its lease.
test.for(range(1, 6))('a bridge survives packet loss (seed %i)', { tags: 'slow' }, (seed) => {
  const { sim, world, eventsOfType } = bareCluster(seed, 20, 3);
  world.run(7000);
  sim.beginFault({ kind: 'partition', side: range(15, 20), otherSide: range(0, 3) });
  sim.beginFault({ kind: 'loss', from: range(0, 20), to: range(0, 20), probability: 0.1 });
  world.run(27_000);
  expect(eventsOfType('fenced')).toEqual([]);
});

test.for(range(1, 4))('late acks do not make a broken link pass for overload (seed %i)', (seed) => {
  const { sim, world, eventsOfType } = bareCluster(seed, 5, 3);
  sim.injectFault(7000, 9500, { kind: 'stall', from: range(0, 3), to: [4] });
  sim.injectFault(9520, 20_000, { kind: 'partition', side: [4], otherSide: range(0, 3) });
  world.run(15_000);
  expect(eventsOfType('fenced')).toEqual([]);
});

// The voters' changes can't reach a host behind a bridge, so it once had to fetch a snapshot. After
// late acks it put that off for too long, and was fenced while acks of the new epoch kept arriving.
test.for(['cut', 'cutOneWay'] as const)('a bridge passes on a change of the voters (%s)', (cut) => {
  const { cluster, all } = atRest(6, (ordinal) => ({ maxVoters: 3, hasVoterRole: ordinal <= 4 }));
  const loner = all[5]!;
  const epoch = () => loner.state.clusterState!.epoch;
  const epochBefore = epoch();
  // Without TCP, no snapshot can come just in time.
  cluster.isTcpAllowed = false;
  cluster[cut](all.slice(0, 4), [loner]);
  cluster.pass(5000);
  all[0].command({ kind: 'leave' });
  cluster.pass(10_000);
  expect(cluster.eventTimes(loner, 'fenced')).toEqual([]);
  expect(epoch()).toBeGreaterThan(epochBefore);
});
