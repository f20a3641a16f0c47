import { expect, test } from 'vitest';
import { Backoff } from '../../src/services/backoff.ts';

/** Runs the service for each of these times, and returns the pause after each failure. */
function pausesAfter(backoff: Backoff, runsMs: readonly number[]): number[] {
  return runsMs.map((ranMs) => {
    backoff.recordRun(ranMs);
    backoff.recordFailure();
    return backoff.nextPauseMs();
  });
}

test('the pause grows with each quick failure, up to five minutes', () => {
  expect(pausesAfter(new Backoff(), Array(8).fill(5000))).toEqual([
    1000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000,
  ]);
});

test('a service that fails once a month is treated as if it had never failed before', () => {
  const backoff = new Backoff();
  expect(pausesAfter(backoff, Array(3).fill(30 * 86_400_000))).toEqual([1000, 1000, 1000]);
  expect(backoff.failureCount).toBe(1);
});
