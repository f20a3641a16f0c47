// As long as a majority can be reached somehow, whether slowly, through a relay or by retrying, no
// lease may be lost.
//
// @module-tag slow

import { expect, test } from 'vitest';
import type { Simulation } from '../scenes/index.ts';
import { bareCluster } from './bare-cluster.ts';

const CUT = null;
/** The extra delay from one host to another, or CUT. */
type LinkDelay = (from: number, to: number, nowMs: number) => number | null;

function countFences(
  members: number,
  voters: number,
  delay: LinkDelay,
  play: (sim: Simulation) => void = () => {},
): number {
  const { sim, world, eventsOfType } = bareCluster(1, members, voters);
  world.links.extraDelayMs = (from, to) => delay(from, to, world.nowMs);
  play(sim);
  world.run(40_000);
  expect(world.violation).toBeNull();
  // A cut at 5 s may cost a lease straight away. After that, every lease must hold.
  return eventsOfType('fenced', 15_000).length;
}

/** After five seconds, host 4 is `firstMs` away from host 0 and `othersMs` away from the rest. */
function behindFirst(firstMs: number, othersMs: number | null): LinkDelay {
  return (from, to, nowMs) => {
    if (nowMs < 5000 || (from !== 4 && to !== 4)) return 0;
    return from === 0 || to === 0 ? firstMs : othersMs;
  };
}

test.each([0, 150])(
  'forwarding with a delay of %i ms keeps an agent quorate whose direct answers are slower than the lease',
  (ms) => {
    expect(countFences(5, 5, behindFirst(ms, 1700))).toBe(0);
  },
);

test('an agent with slow direct answers becomes quorate through forwarding', () => {
  const restart = (sim: Simulation): void => {
    sim.injectFault(14_000, 15_000, { kind: 'crash', host: 4 });
    for (const ms of [25_000, 39_000]) sim.expectQuorate(ms, [4]);
  };
  expect(countFences(5, 5, behindFirst(0, 1300), restart)).toBe(0);
});

test('forwarding survives a pause of 1.5 s', () => {
  expect(
    countFences(5, 5, behindFirst(0, CUT), (sim) =>
      sim.injectFault(20_000, 21_500, { kind: 'pause', host: 4 }),
    ),
  ).toBe(0);
});

test('one voter can forward for eleven others', () => {
  expect(
    countFences(12, 7, (from, to, nowMs) => (nowMs < 5000 || from === 0 || to === 0 ? 0 : CUT)),
  ).toBe(0);
});

test('a slow network followed by a short cut fences nobody', () => {
  const delay: LinkDelay = (_from, _to, nowMs) => {
    if (nowMs < 20_000) return 0;
    if (nowMs < 22_000) return 600;
    return nowMs < 23_700 ? CUT : 0;
  };
  expect(countFences(5, 3, delay)).toBe(0);
});
