// The state in which the overview shows a periodic job.

import { expect, test } from 'vitest';
import { jobsOf } from '../../../src/monitor/overview/cluster-jobs.ts';
import { entryAbout } from '../../support/data/cluster-states.ts';
import { fakeView } from '../../support/fakes/fake-view.ts';

test.each([
  [0, 'stopped'],
  [3, 'failed'],
])('a stopped job whose last run exited with %i is shown as %s', (exitCode, state) => {
  const values: Record<string, string> = { period: `3600 1 ${exitCode} 0`, stopped: '' };
  const view = fakeView([], {
    entries: (namespace) => [entryAbout(namespace, 'backup', { value: values[namespace]! })],
  });
  expect(jobsOf(view)).toMatchObject([{ state }]);
});
