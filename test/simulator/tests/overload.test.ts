// R14: fifty hosts with a tenth of a core each come through a network outage.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { median } from '../membership/figures.ts';
import { measureOutage } from '../overload.ts';
import { run } from '../run.ts';
import { range } from '../scenes/simulation.ts';

const FLEET = { hosts: 50, datagramMs: 2 };

test.each([1, 2, 3])('an outage of half a lease fences nobody: seed %i', (seed) => {
  expect(measureOutage({ ...FLEET, outageMs: 1500, seed }).fencedCount).toBe(0);
});

test('after an outage of 8 s, they are whole within 10 s, and never swamp a voter', () => {
  const { wholeMs, peakRatio } = measureOutage({ ...FLEET, outageMs: 8000, seed: 1 });
  expect(wholeMs).toBeLessThanOrEqual(10_000);
  expect(peakRatio).toBeLessThanOrEqual(4);
});

// Requests for each other's changed values once used up the budget for probing the suspects.
test('fourteen hosts on one core are whole about two seconds after such an outage', () => {
  const outage = { hosts: 14, datagramMs: 4, outageMs: 8000 };
  const timesMs = range(1, 12).map((seed) => measureOutage({ ...outage, seed }).wholeMs);
  expect(median(timesMs)).toBeLessThanOrEqual(2250);
});

test.for([71_006, 72_219])(
  'while most voters are paused, relays are no storm (seed %i)',
  { tags: 'slow' },
  (seed) => {
    expect(run({ scene: 'overload', seed, nodes: null, untilMs: 9500 }).violation).toBeNull();
  },
);
