// Finds the jobs that have failed, or hang.

import type { Problem } from '../agent/context.ts';
import { isInternalLock } from '../api-types.ts';
import { shortDuration } from '../base/time.ts';
import type { MonotonicMs, NodeView } from '../quorum/index.ts';
import { isFailing, type LastRun, lastRuns } from './last-run.ts';

/** The library's ticks are periods of a second, which says nothing about the next one. */
const PERIOD_MS_MIN = 60_000;

const EXIT_MEANINGS: Readonly<Record<number, string>> = {
  124: ' (stopped, or timed out)',
  126: ' (not executable)',
  127: ' (command not found)',
};

/** Every host derives these from the cluster state, so they aren't gossiped. */
export function failedJobs(view: NodeView): (Problem & { readonly host: null })[] {
  return lastRuns(view)
    .filter((run) => isFailing(run) && !isInternalLock(run.job))
    .map((run) => ({
      code: 'job-failed',
      host: null,
      subject: run.job,
      message: failureText(run),
      hint: `see its runs: quorate status ${run.job}. To dismiss this, and let it run again in this period: quorate locks forget ${run.job}`,
    }));
}

export function exitText(exitCode: number): string {
  return `it exited with code ${exitCode}${EXIT_MEANINGS[exitCode] ?? ''}`;
}

function failureText({ job, host, result }: LastRun): string {
  switch (result) {
    case 'running':
      return `${job} failed last time, and is running again on ${host}`;
    case 'unknown':
      return `${job} failed, and its next run on ${host} reported no result`;
    case 'interrupted':
      return `${job} failed on ${host}: it was interrupted, or its result was lost`;
    default:
      return `${job} failed on ${host}: ${exitText(result)}`;
  }
}

/**
 * The jobs on this host that have blocked a whole period. A backup that hangs keeps its lock, so
 * every later run exits silently, and nothing ever fails.
 */
export function overdueJobs(view: NodeView, now: MonotonicMs): Problem[] {
  return lastRuns(view).flatMap(({ job, token, period }) => {
    const periodMs = 1000 * period.lengthS;
    if (periodMs < PERIOD_MS_MIN) return [];
    const run = view.holdersOf(job).holders.find((held) => held.isSelf && held.token === token);
    const runningMs = now - (run?.since ?? now);
    if (runningMs < 2 * periodMs) return [];
    return {
      code: 'job-overdue',
      subject: job,
      message: `${job} has been running for ${shortDuration(runningMs)}, which blocks its later runs`,
      hint: `if it hangs, end it: quorate stop ${job} && quorate start ${job}`,
    };
  });
}
