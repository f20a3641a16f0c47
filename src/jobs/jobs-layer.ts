// Sets up the agent's part in periodic jobs: comparing clocks (clock-comparison.ts), and recording
// each period in the cluster state before the job starts (periodic-jobs.ts).

import type { Components } from '../agent/components.ts';
import type { LockRecord } from '../agent/events/lock-history.ts';
import type { AgentHandle } from '../agent/index.ts';
import type { Notifier } from '../base/notifier.ts';
import { ClockComparison } from './clock-comparison.ts';
import { PeriodicJobs } from './periodic-jobs.ts';

export interface JobsHandle extends AgentHandle {
  readonly jobs: Pick<PeriodicJobs, 'gateFor'>;
}

export interface JobsLayer {
  readonly periodicJobs: PeriodicJobs;
  readonly clocks: ClockComparison;
}

export function createJobsLayer({ core }: Components, startNotifier: Notifier): JobsLayer {
  const { context, keys, lockHistory, recorder } = core;
  const clocks = new ClockComparison({ ...context, messages: keys.messages });
  const jobs = new PeriodicJobs({
    ...context,
    compareClock: (toleranceMs) => clocks.compare(toleranceMs),
    isReleasingJob: () => [...lockHistory.locks.values()].some(isBeingReleased),
  });
  // `onLockLost` emits `job-failed` synchronously. We delay subscribing until the layers start, so
  // that the listeners added before then get `lock-lost` first, and `job-failed` second.
  startNotifier.subscribe(() =>
    recorder.subscribe(({ type, member, lock, slot, token }) => {
      if (type === 'lock-lost') jobs.onLockLost(member, lock!, slot!, token!);
    }),
  );
  return { periodicJobs: jobs, clocks };
}

/**
 * Whether a job has finished on this host, but its lock isn't free yet. Only jobs that ran here
 * have an `exitCode` in the lock history.
 */
function isBeingReleased({ turns }: LockRecord): boolean {
  const last = turns.at(-1);
  return last !== undefined && last.exitCode !== null && last.toMs === null;
}
