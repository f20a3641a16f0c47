// Tells the program what went wrong with a scheduled job, through its `onError` or a warning.
//
// When a tick (a scheduled time) is missed, there may be no program running to notice. So we report
// problems after the fact:
//
// - Missed ticks are reported by the program that runs the job next. If the job sets `catchUpMs`
//   (how late a run may still start), any program may report a tick once that time has passed.
// - A run that dies with its program or host is reported by another program with this schedule.
//
// If several programs may notice a problem, each claims the report first
// (`LockSource.claimReport`), and only the winner delivers it.

import { inspect } from 'node:util';
import { isNativeError } from 'node:util/types';
import { LockError, type ScheduleOptions } from '../cluster.ts';
import { warnOfWait } from '../locks/lock-requester.ts';
import type { LastScheduledRun, LockSource, ObtainOptions } from '../locks/lock-source.ts';
import { isCausedByStop } from '../locks/run-under-lock.ts';
import { sleepUntil, type Timetable } from './timetable.ts';

/**
 * How far another host's clock may lag behind ours. Such a host could still start a run that looks
 * too late to us, so we wait this long before we report the run as missed.
 */
const CLOCK_SKEW_MS = 1000;

interface ReporterDependencies {
  readonly name: string;
  readonly timetable: Timetable;
  readonly source: LockSource;
  readonly onError: ScheduleOptions['onError'];
  /** Aborts when the schedule is stopped. */
  readonly stop: AbortSignal;
}

/**
 * Finds and reports the problems of one job. The `checkFor…` methods work in the background, so
 * that they can't delay the next run.
 */
export class JobReporter {
  readonly #deps: ReporterDependencies;
  #isCheckingExpired = false;

  constructor(deps: ReporterDependencies) {
    this.#deps = deps;
  }

  /**
   * Reports that the agent is unavailable. Pass this same function with every lock request. To
   * report each outage only once, the lock source remembers which functions it has called.
   */
  readonly onTrouble: ObtainOptions['onTrouble'] = (error) => {
    if (this.#deps.onError === undefined) warnOfWait(this.#deps.name, error);
    else void this.#deliver(error, new Date());
  };

  /** Reports an error, unless stopping the schedule caused it. */
  reportError(thrown: unknown, tick: Date): void {
    if (!isCausedByStop(thrown, this.#deps.stop)) void this.#deliver(asError(thrown), tick);
  }

  /** Waits for the job's latest run to end, and reports it if its program or host failed. */
  checkForInterruption(due: Date): void {
    const { name, source, stop } = this.#deps;
    this.#runInBackground(due, async () => {
      if (!(await source.wasInterrupted(name, stop))) return;
      // `due` is the tick that we expected. If the schedule was edited, the run may belong to an
      // earlier tick. Claims are per tick, so all programs must use the run's own tick, or the run
      // could be reported twice.
      const last = await source.lastRun(name, stop, this.onTrouble);
      const tick = new Date(Math.min(due.getTime(), last?.atMs ?? due.getTime()));
      const lastReportedMs = await source.claimReport(name, 'failed', tick, stop);
      if (lastReportedMs >= tick.getTime()) return;
      const explanation = 'or did not start, because its program or host failed';
      this.reportError(interruptedError(name, tick, explanation), tick);
    });
  }

  /** Reports any ticks skipped since `lastRun`. Call this as we start the run for `tick`. */
  checkForGap(lastRun: LastScheduledRun, tick: Date): void {
    const previousMs = this.#deps.timetable.previous(tick.getTime());
    this.#runInBackground(tick, () => this.#reportMissed(lastRun, previousMs));
  }

  /** Reports the ticks since the last run that are more than `catchUpMs` late. */
  checkForExpired(lastKnownRunMs: number, tick: Date): void {
    const { name, timetable, source, stop } = this.#deps;
    this.#runInBackground(tick, async () => {
      if (this.#isCheckingExpired || timetable.latestExpiredMs(Date.now()) <= lastKnownRunMs) {
        return;
      }
      this.#isCheckingExpired = true;
      try {
        await sleepUntil(Date.now() + CLOCK_SKEW_MS, stop);
        const last = await source.lastRun(name, stop, this.onTrouble);
        if (last === null) return;
        await this.#reportMissed(last, timetable.latestExpiredMs(Date.now() - CLOCK_SKEW_MS));
      } finally {
        this.#isCheckingExpired = false;
      }
    });
  }

  /** Reports the ticks after `lastRun` as missed, up to and including `lastMissedMs`. */
  async #reportMissed(lastRun: LastScheduledRun, lastMissedMs: number): Promise<void> {
    const { name, timetable, source, stop } = this.#deps;
    const firstDueMs = timetable.firstDueAfter(lastRun);
    if (firstDueMs > lastMissedMs) return;

    const tick = new Date(lastMissedMs);
    // Without `catchUpMs`, only the program that runs the job next notices the gap, so it needn't
    // claim the report. Waiting for a claim could even lose the report, if the program exits first.
    const mustClaim = timetable.catchUpMs !== undefined;
    const lastReportedMs = mustClaim
      ? await source.claimReport(name, 'missed', tick, stop)
      : lastRun.atMs;
    const firstUnreportedMs = Math.max(
      firstDueMs,
      timetable.next(Math.max(lastRun.atMs, lastReportedMs)),
    );
    if (firstUnreportedMs <= lastMissedMs) {
      this.reportError(missedError(name, firstUnreportedMs, lastMissedMs), tick);
    }
  }

  #runInBackground(tick: Date, check: () => Promise<void>): void {
    check().catch((error) => {
      if (!this.#deps.stop.aborted) this.reportError(error, tick);
    });
  }

  /**
   * Passes the error to the program's `onError`, or prints a warning if it has none. If `onError`
   * throws, we only warn, because the schedule must go on.
   */
  async #deliver(error: Error, tick: Date): Promise<void> {
    const { name, onError } = this.#deps;
    if (onError === undefined) return warnOfJob(name, tick, error);
    try {
      await onError(error);
    } catch (thrown) {
      warnOfJob(name, tick, error);
      process.emitWarning(`onError for the job ${name} failed: ${thrown}`, {
        code: 'QUORATE_JOB_FAILED',
      });
    }
  }
}

function missedError(name: string, firstMs: number, lastMs: number): LockError {
  const first = new Date(firstMs).toISOString();
  const last = new Date(lastMs).toISOString();
  const when = first === last ? `at ${first}` : `from ${first} until ${last}`;
  const hint = `an earlier run took too long, or no host could start it: quorate status ${name}`;
  return new LockError('missed', `the job ${name} did not run ${when}`, hint);
}

/** `explanation` continues the sentence "The job … was interrupted, …". */
export function interruptedError(name: string, tick: Date, explanation: string): LockError {
  const message = `the job ${name} of ${tick.toISOString()} was interrupted, ${explanation}`;
  return new LockError(
    'missed',
    message,
    'check how far it got. To run it again, call run() on the scheduled job',
  );
}

/** Prints a job's error as a warning. This is the default for `onError`. */
function warnOfJob(name: string, tick: Date, error: Error): void {
  const isMissed =
    error instanceof LockError && (error.code === 'missed' || error.code === 'wrong-clock');
  const detail = isMissed ? error.hint : error.stack;
  const message = isMissed
    ? error.message
    : `the job ${name} of ${tick.toISOString()} failed: ${error.message}`;
  process.emitWarning(message, {
    code: isMissed ? 'QUORATE_JOB_MISSED' : 'QUORATE_JOB_FAILED',
    ...(detail && { detail }),
  });
}

/**
 * Wraps `thrown` in an error, unless it already is one. We need both checks: `isNativeError` misses
 * a DOMException, and `instanceof` can fail under Jest, which has its own `Error` class.
 */
function asError(thrown: unknown): Error {
  if (thrown instanceof Error || isNativeError(thrown)) return thrown;
  return new Error(typeof thrown === 'string' ? thrown : inspect(thrown), { cause: thrown });
}
