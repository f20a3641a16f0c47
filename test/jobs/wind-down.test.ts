// How long a stopping agent waits on account of its periodic jobs.

import { expect, onTestFinished, test, vi } from 'vitest';
import { PeriodicJobs, type PeriodicJobsDependencies } from '../../src/jobs/periodic-jobs.ts';

/** Ends a run with this exit code, stops the agent, and returns how long that took. */
function stopMsAfter(exitCode: number | null): number {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const jobs = new PeriodicJobs({
    clock: { nowMs: Date.now },
    after: (ms: number, then: () => void) => setTimeout(then, ms),
    view: () => ({ name: 'n1' }),
    emit: () => {},
    isReleasingJob: () => false,
  } as unknown as PeriodicJobsDependencies);
  jobs.gateFor('backup', { startS: 0, lengthS: 60 }).onEnded({ slot: 1, token: 7 }, exitCode, null);

  let stopMs = Number.NaN;
  jobs.whenReadyToStop(() => {
    stopMs = Date.now();
  });
  vi.runAllTimers();
  return stopMs;
}

test('it stops at once after a run that reported its result', () => {
  expect(stopMsAfter(1)).toBe(0);
});

test("after a job's program has crashed, it stays until the other programs have asked", () => {
  expect(stopMsAfter(null)).toBe(3000);
});
