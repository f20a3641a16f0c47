// Leases that depend on slow voters, on forwarded heartbeats or on quick retries. None may be lost while a majority can be reached.

import { expect, test } from 'vitest';
import type { Simulation } from '../scenes/index.ts';
import { bareCluster } from './bare-cluster.ts';

const CUT = null;
/** The additional delay from one host to another, or CUT. */
type Way = (from: number, to: number, nowMs: number) => number | null;

function fencesOf(
  members: number,
  voters: number,
  way: Way,
  play: (sim: Simulation) => void = () => {},
): number {
  const { sim, world, eventsOfType } = bareCluster(1, members, voters);
  world.links.extraMs = (from, to) => way(from, to, world.nowMs);
  play(sim);
  world.run(40_000);
  expect(world.violation).toBeNull();
  // A cut at 5 s may cost a lease at once. After that, all leases must hold.
  return eventsOfType('fenced', 15_000).length;
}

/** After five seconds, the last of five hosts has these delays: to the first one, and to the others. */
function behindFirst(firstMs: number, othersMs: number | null): Way {
  return (from, to, nowMs) =>
    nowMs < 5000 || (from !== 4 && to !== 4) ? 0 : from === 0 || to === 0 ? firstMs : othersMs;
}

test.each([0, 150])(
  'forwarding with a delay of %i ms keeps an agent quorate whose direct answers are slower than the lease',
  (ms) => {
    expect(fencesOf(5, 5, behindFirst(ms, 1700))).toBe(0);
  },
);

test('an agent with slow direct answers becomes quorate through forwarding', () => {
  const restart = (sim: Simulation): void => {
    sim.injectFault(14_000, 15_000, { kind: 'crash', host: 4 });
    for (const ms of [25_000, 39_000]) sim.expectQuorate(ms, [4]);
  };
  expect(fencesOf(5, 5, behindFirst(0, 1300), restart)).toBe(0);
});

test('forwarding survives a pause of 1.5 s', () => {
  expect(
    fencesOf(5, 5, behindFirst(0, CUT), (sim) =>
      sim.injectFault(20_000, 21_500, { kind: 'pause', host: 4 }),
    ),
  ).toBe(0);
});

test('one voter can forward for eleven others', () => {
  expect(
    fencesOf(12, 7, (from, to, nowMs) => (nowMs < 5000 || from === 0 || to === 0 ? 0 : CUT)),
  ).toBe(0);
});

test('a slow network followed by a short cut fences nobody', () => {
  const way: Way = (_from, _to, nowMs) =>
    nowMs < 20_000 ? 0 : nowMs < 22_000 ? 600 : nowMs < 23_700 ? CUT : 0;
  expect(fencesOf(5, 3, way)).toBe(0);
});
