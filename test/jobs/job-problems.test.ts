import { expect, test } from 'vitest';
import { failedJobs, overdueJobs } from '../../src/jobs/job-problems.ts';
import { asMonotonic } from '../../src/quorum/index.ts';
import { entryAbout } from '../support/cluster-states.ts';
import { fakeView, holderView, lockView } from '../support/fake-view.ts';

function codesAfter(minutes: number, periodS: number): string[] {
  const view = fakeView([], {
    entries: () => [entryAbout('period', 'backup', { value: `${periodS}`, token: 5 })],
    holdersOf: () => lockView('backup', { holders: [holderView('n1', { isSelf: true })] }),
  });
  return overdueJobs(view, asMonotonic(minutes * 60_000)).map(({ code }) => code);
}

test('an hourly job is a problem once it has run for two hours', () => {
  expect([codesAfter(119, 3600), codesAfter(121, 3600)]).toEqual([[], ['job-overdue']]);
});

test("a library job isn't judged by the length of its tick", () => {
  expect(codesAfter(121, 1)).toEqual([]);
});

test.each([
  ['0', 1, 'free', null],
  ['3', 0, 'free', 'backup failed on n2: it exited with code 3'],
  ['running', 0, 'held', null],
  ['running', 0, 'free', 'backup failed on n2: it was interrupted, or its result was lost'],
  ['running', 1, 'held', 'backup failed last time, and is running again on n2'],
  ['unknown', 0, 'free', null],
  ['unknown', 1, 'free', 'backup failed, and its next run on n2 reported no result'],
])('the result %s, after %i failures, with the lock %s: %s', (result, failures, lock, message) => {
  const value = `3600 1 ${result} ${failures}`;
  const view = fakeView([], {
    entries: () => [entryAbout('period', 'backup', { value, token: 5, by: 'n2' })],
    holdersOf: () => lockView('backup', { holders: lock === 'held' ? [holderView('n2')] : [] }),
  });
  expect(failedJobs(view)[0]?.message ?? null).toBe(message);
});
