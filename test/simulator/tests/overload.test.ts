// R14: fifty hosts with a tenth of a core each come through a network outage.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { measureOutage } from '../overload.ts';
import { run } from '../run.ts';

const FLEET = { hosts: 50, datagramMs: 2 };

test.each([1, 2, 3])('an outage of half a lease fences nobody: seed %i', (seed) => {
  expect(measureOutage({ ...FLEET, outageMs: 1500, seed }).fencedCount).toBe(0);
});

test('after an outage of 8 s, they are whole within 10 s, and never swamp a voter', () => {
  const { wholeMs, peakRatio } = measureOutage({ ...FLEET, outageMs: 8000, seed: 1 });
  expect(wholeMs).toBeLessThanOrEqual(10_000);
  expect(peakRatio).toBeLessThanOrEqual(4);
});

test.for([71_006, 72_219])(
  'while most voters are paused, relays are no storm (seed %i)',
  { tags: 'slow' },
  (seed) => {
    expect(run({ scene: 'overload', seed, nodes: null, untilMs: 9500 }).violation).toBeNull();
  },
);
