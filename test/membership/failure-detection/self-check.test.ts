// A host whose own network is bad says so, and no other fault is taken for that.

import { describe, expect, test } from 'vitest';
import { isUnstable } from '../../../src/membership/index.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { median } from '../../simulator/membership/figures.ts';

type Loss = GossipCluster['network']['lossOf'];

const SICK = 2;
const NO_LOSS: Loss = () => 0;
const LINK_DOWN: Loss = (from, to) => Number(from === SICK || to === SICK);

function fleet(count: number, seed = 1) {
  const cluster = new GossipCluster(count, { seed });
  cluster.run(20_000);
  const unstable = new Set<number>();
  /** The hosts that became unstable, once for each time. */
  const named: number[] = [];
  cluster.onStep = ({ number, self }) => {
    if (isUnstable(self) && !unstable.has(number)) named.push(number);
    if (isUnstable(self)) unstable.add(number);
    else unstable.delete(number);
  };
  const suffer = (loss: Loss, forMs: number): void => {
    cluster.network.lossOf = loss;
    cluster.run(forMs);
  };
  const msUntilAllSay = (expected: boolean): number =>
    cluster.timeUntil(
      (host) => host.number === SICK || isUnstable(host.rowOf(cluster.host(SICK))!) === expected,
    );
  return { cluster, named, suffer, msUntilAllSay };
}

// With only two peers, a lossy host often has no control to ask, because it has dropped one as silent
// and has just missed the other. Such a miss can't count as its own, so the share of its own misses
// hovers around the half that it needs. About three runs in ten then take longer than the limit, and
// it takes many seeds to measure the median.
describe.each([
  { count: 3, limitS: 45, seedCount: 101 },
  { count: 12, limitS: 25, seedCount: 5 },
])('with $count hosts', ({ count, limitS, seedCount }) => {
  test.each([0.8, 0.95])(
    `every list names a host with a loss of %f within ${limitS} s, at the median`,
    (loss) => {
      const timesMs = Array.from({ length: seedCount }, (_, i) => {
        const { cluster, msUntilAllSay } = fleet(count, i + 1);
        cluster.network.lossOf = (from) => (from === SICK ? loss : 0);
        return msUntilAllSay(true);
      });
      expect(median(timesMs)).toBeLessThan(1000 * limitS);
    },
  );

  test('a host that misses most of what it is sent is named once, and cleared within 90 s of the repair', () => {
    const { cluster, named, suffer, msUntilAllSay } = fleet(count);
    suffer((_, to) => (to === SICK ? 0.8 : 0), 120_000);
    expect(named).toEqual([SICK]);

    cluster.network.lossOf = NO_LOSS;
    expect(msUntilAllSay(false)).toBeLessThan(90_000);
  });

  // After a long outage it suspects all of its controls, which once cleared it for a moment.
  test.each([
    { downMs: 3000, upMs: 7000 },
    { downMs: 20_000, upMs: 20_000 },
  ])('a link that keeps going down for $downMs ms is named once', ({ downMs, upMs }) => {
    const { named, suffer } = fleet(count);
    for (let i = 0; i < 5; i++) {
      suffer(LINK_DOWN, downMs);
      suffer(NO_LOSS, upMs);
    }
    expect(named).toEqual([SICK]);
  });

  test.each<[string, Loss]>([
    ['one long outage', LINK_DOWN],
    ['10 % loss everywhere', () => 0.1],
    ['50 % loss everywhere', () => 0.5],
    ['a lossy link between two hosts', (from, to) => (from + to === 1 ? 0.7 : 0)],
    ['a broken link between two of three sites', (from, to) => Number((from % 3) + (to % 3) === 1)],
  ])('%s makes nobody unstable', (_, loss) => {
    const { named, suffer } = fleet(count);
    suffer(loss, 80_000);
    suffer(NO_LOSS, 20_000);
    expect(named).toEqual([]);
  });

  test('pauses make nobody unstable', () => {
    const { cluster, named } = fleet(count);
    cluster.starve(cluster.host(SICK), 3000, 2000);
    cluster.run(90_000);
    expect(named).toEqual([]);
  });

  test('peers that keep crashing make nobody unstable', () => {
    const { cluster, named } = fleet(count);
    for (let i = 0; i < 3; i++) {
      for (const host of cluster.hosts.slice(1)) cluster.crash(host);
      cluster.run(6000);
      for (let number = 1; number < count; number++) cluster.start(number);
      cluster.run(20_000);
    }
    expect(named).toEqual([]);
  });

  test('a rolling restart on a lossy network makes nobody unstable', () => {
    const { cluster, named, suffer } = fleet(count);
    suffer(() => 0.3, 60_000);
    for (let number = 1; number < count; number++) {
      cluster.start(number);
      cluster.run(2000);
    }
    cluster.run(30_000);
    expect(named).toEqual([]);
  });
});

// This takes minutes, because they often serve as each other's controls.
test('all hosts behind a lossy uplink are named, although they reach each other', () => {
  const { named, suffer } = fleet(16);
  suffer((from, to) => (from < 3 === to < 3 ? 0 : 0.5), 180_000);
  expect(named.toSorted()).toEqual([0, 1, 2]);
});

// Peers stopped counting their misses of the named hosts, while each host still counted its own.
test.each([1, 2, 3])('when a sick zone is named, the healthy hosts are not (seed %i)', (seed) => {
  const { named, suffer } = fleet(16, seed);
  suffer((from) => (from < 6 ? 0.8 : 0), 120_000);
  expect(named).not.toEqual([]);
  expect(named.filter((number) => number >= 6)).toEqual([]);
});

// Hosts compared themselves with reports from before the loss.
test.each([1, 2])('the onset of heavy loss everywhere makes nobody unstable (seed %i)', (seed) => {
  const { named, suffer } = fleet(16, seed);
  suffer(NO_LOSS, 60_000);
  suffer(() => 0.7, 30_000);
  expect(named).toEqual([]);
});

test.each([1, 2, 3])(
  'a broken link on a slightly lossy network makes nobody unstable (seed %i)',
  (seed) => {
    const { named, suffer } = fleet(3, seed);
    suffer((from, to) => (from + to === 1 ? 1 : 0.04), 600_000);
    expect(named).toEqual([]);
  },
);

// Its rounds stood still during the outage, so it remembered losses that its peers had forgotten.
test('an outage after a spell of loss everywhere makes nobody unstable', () => {
  const { named, suffer } = fleet(5);
  suffer(() => 0.3, 60_000);
  suffer(NO_LOSS, 10_000);
  suffer(LINK_DOWN, 80_000);
  suffer(NO_LOSS, 20_000);
  expect(named).toEqual([]);
});
