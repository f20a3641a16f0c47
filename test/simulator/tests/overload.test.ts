// R14: fifty hosts with a tenth of a core each come through a network outage.
//
// @module-tag slow

import { expect, test, vi } from 'vitest';
import { median } from '../membership/figures.ts';
import { measureOutage } from '../overload.ts';
import { runScene } from '../run.ts';
import { overload } from '../scenes/overload.ts';
import { range, Simulation } from '../scenes/simulation.ts';
import { World } from '../world/world.ts';

const FLEET = { hosts: 50, datagramMs: 2 };

test.each([1, 2, 3])('an outage of half a lease fences nobody: seed %i', (seed) => {
  expect(measureOutage({ ...FLEET, outageMs: 1500, seed }).fencedCount).toBe(0);
});

test('after an outage of 8 s, they are whole within 10 s, and seldom swamp a voter', () => {
  const runs = range(1, 10).map((seed) => measureOutage({ ...FLEET, outageMs: 8000, seed }));
  expect(Math.max(...runs.map(({ recoveryMs }) => recoveryMs))).toBeLessThanOrEqual(10_000);
  const peakRatios = runs.map(({ peakRatio }) => peakRatio);
  expect(median(peakRatios)).toBeLessThanOrEqual(4);
  // In about one run of three, a voter falls behind for a few seconds, and everybody probes it.
  expect(Math.max(...peakRatios)).toBeLessThanOrEqual(8);
});

// Requests for each other's changed values once used up the budget for probing the suspects.
test('fourteen hosts on one core are whole about two seconds after such an outage', () => {
  const outage = { hosts: 14, datagramMs: 4, outageMs: 8000 };
  const timesMs = range(1, 12).map((seed) => measureOutage({ ...outage, seed }).recoveryMs);
  expect(median(timesMs)).toBeLessThanOrEqual(2250);
});

// L6 at its limit. New processes need sessions, and their introductions, the vote checks and the
// relays take all the CPU that the voters have left. That is slow, but it ends.
test('if all restart while the voters have little CPU to spare, they are whole within 30 s', () => {
  const outage = { hosts: 20, voters: 3, datagramMs: 7, outageMs: 2400, isPowerLoss: true };
  expect(measureOutage({ ...outage, seed: 1 }).recoveryMs).toBeLessThanOrEqual(30_000);
});

// Six of seven hosts restart while seven others join, and a calm voter needs 30% of its CPU.
test('the scene allows twice as long if most hosts restart through such voters', () => {
  const settings = { scene: 'overload', seed: 9_610_180, nodes: null, untilMs: null };
  expect(runScene(settings).violation).toBeNull();
});

// All five voters are paused for 8 s, and a calm voter needs 30% of its CPU.
test('the scene allows twice as long if most such voters resume from a pause together', () => {
  const settings = { scene: 'overload', seed: 14_920_127, nodes: null, untilMs: null };
  expect(runScene(settings).violation).toBeNull();
});

// Most voters are paused for 1 s, and a calm voter needs 32% of its CPU.
test('the scene allows no extra time after a pause that is too short to end a lease', () => {
  const seed = 20_000_013;
  const sim = new Simulation(new World({ seed, profile: 'lan' }), 25, overload.untilMs, seed);
  const expectFullRecovery = vi.spyOn(sim, 'expectFullRecovery');
  overload.play(sim);
  for (const voter of ['n2', 'n4', 'n5']) {
    expect(sim.faultLog).toContain(`15.019s..16.000s pause ${voter}`);
  }

  // Twice the bound would be more than 30 s.
  const [, withinMs] = expectFullRecovery.mock.calls[0]!;
  expect(withinMs).toBeLessThan(30_000);
  expect(runScene({ scene: 'overload', seed, nodes: null, untilMs: null }).violation).toBeNull();
});

test.for([71_006, 72_219])(
  'while most voters are paused, relays are no storm (seed %i)',
  { tags: 'slow' },
  (seed) => {
    expect(runScene({ scene: 'overload', seed, nodes: null, untilMs: 9500 }).violation).toBeNull();
  },
);
