import { expect, test } from 'vitest';
import { overdueJobs } from '../../src/jobs/job-problems.ts';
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
