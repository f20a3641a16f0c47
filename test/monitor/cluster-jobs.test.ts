// The state in which the overview shows a periodic job.

import { expect, test, vi } from 'vitest';
import type { AgentHandle } from '../../src/agent/index.ts';
import type { LockJson } from '../../src/api-types.ts';
import type { LockHistoryJson } from '../../src/jobs/job-types.ts';
import { lockHistoryJson } from '../../src/jobs/lock-holders.ts';
import { jobsOf } from '../../src/monitor/overview/cluster-jobs.ts';

vi.mock('../../src/jobs/lock-holders.ts');

const TIME = '2026-10-01T00:00:00.000Z';
const STOPPED_JOB: LockJson = {
  name: 'backup',
  slots: 1,
  holders: [],
  lastPeriodAt: TIME,
  stopped: { by: 'anna on n1', stoppedAt: TIME, isRemoved: false },
  waiting: [],
};

test.each([
  [0, 'stopped'],
  [3, 'failed'],
])('a stopped job whose last run exited with %i is shown as %s', async (exitCode, state) => {
  const turn = { member: 'n1', startedAt: TIME, endedAt: TIME, exitCode, isLost: false };
  vi.mocked(lockHistoryJson).mockResolvedValue({ turns: [turn] } as unknown as LockHistoryJson);
  expect(await jobsOf({} as AgentHandle, [STOPPED_JOB])).toMatchObject([{ state }]);
});
