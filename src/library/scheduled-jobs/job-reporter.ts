// Tells the program what went wrong with a scheduled job, through its `onError` or a warning.
//
// There may be no program running when a run is missed, so problems are reported after the fact.
// Whichever host runs the job next reports the ticks (scheduled times) that nobody ran. With
// `catchUpMs`, a tick is also reported once it is too late to start it. If a run dies with its
// program or host, the other programs with this schedule notice, or else the next one to start
// does.
//
// Several programs may notice the same problem, so they claim the report first
// (`LockSource.claimReport`), and only the winner delivers it.

import { inspect } from 'node:util';
import { isNativeError } from 'node:util/types';
import { LockError, type ScheduleOptions } from '../cluster.ts';
import { warnOfWait } from '../locks/lock-requester.ts';
import type { LastScheduledRun, LockSource, ObtainOptions } from '../locks/lock-source.ts';
import { isCausedByStop } from '../locks/run-under-lock.ts';
import { sleepUntil, type Timetable } from './timetable.ts';

/**
 * How far behind ours another host's clock may be. That host could still start a run that looks too
 * late to us, so we wait this long before we report the run as missed.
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
   * Reports that the agent is unavailable. The requests for all ticks must pass this same function,
   * because the lock source uses its identity to report each outage only once.
   */
  readonly onTrouble: ObtainOptions['onTrouble'] = (error) => {
    if (this.#deps.onError === undefined) warnOfWait(this.#deps.name, error);
    else void this.#deliver(error, new Date());
  };

  /** Reports an error, unless it only says that the program has stopped the schedule. */
  reportError(thrown: unknown, tick: Date): void {
    if (!isCausedByStop(thrown, this.#deps.stop)) void this.#deliver(asError(thrown), tick);
  }

  /**
   * Waits for the run that was due at `due` to end, and reports it if its program or host failed.
   */
  checkForInterruption(due: Date): void {
    const { name, source, stop } = this.#deps;
    this.#inBackground(due, async () => {
      if (!(await source.wasInterrupted(name, stop))) return;
      // Claim the report under the tick at which the job really ran. After an edit of the schedule,
      // that may be earlier than `due`, and a claim under `due` would report the same run twice.
      const last = await source.lastRun(name, stop, this.onTrouble);
      const tick = new Date(Math.min(due.getTime(), last?.atMs ?? due.getTime()));
      const reportedMs = await source.claimReport(name, 'failed', tick, stop);
      if (reportedMs >= tick.getTime()) return;
      const why = 'or did not start, because its program or host failed';
      this.reportError(interruptedError(name, tick, why), tick);
    });
  }

  /** Reports any ticks that were skipped between `last` and `tick`, which has just started here. */
  checkForGap(last: LastScheduledRun, tick: Date): void {
    const previousMs = this.#deps.timetable.previous(tick.getTime());
    this.#inBackground(tick, () => this.#reportMissed(last, previousMs));
  }

  /**
   * Reports the ticks since the last run that can no longer start, because they are more than
   * `catchUpMs` late.
   */
  checkForExpired(lastKnownRunMs: number, tick: Date): void {
    const { name, timetable, source, stop } = this.#deps;
    this.#inBackground(tick, async () => {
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

  /** Reports the ticks after `last` as missed, up to and including `untilMs`. */
  async #reportMissed(last: LastScheduledRun, untilMs: number): Promise<void> {
    const { name, timetable, source, stop } = this.#deps;
    const firstDueMs = timetable.firstDueAfter(last);
    if (firstDueMs > untilMs) return;

    const tick = new Date(untilMs);
    // Without `catchUpMs`, only the program that runs the job next notices the gap, so it needn't
    // claim the report. Waiting for a claim could even lose the report, if the program exits first.
    const mustClaim = timetable.catchUpMs !== undefined;
    const reportedMs = mustClaim ? await source.claimReport(name, 'missed', tick, stop) : last.atMs;
    const firstUnreportedMs = Math.max(firstDueMs, timetable.next(Math.max(last.atMs, reportedMs)));
    if (firstUnreportedMs <= untilMs) {
      this.reportError(missedError(name, firstUnreportedMs, untilMs), tick);
    }
  }

  #inBackground(tick: Date, check: () => Promise<void>): void {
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

/** Returns the error for a run that was interrupted. `why` is the end of its message. */
export function interruptedError(name: string, tick: Date, why: string): LockError {
  const message = `the job ${name} of ${tick.toISOString()} was interrupted, ${why}`;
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
 * Returns `thrown` if it is an error, and otherwise wraps it in one. We need both checks: a
 * DOMException isn't a native error, and `instanceof` can fail under Jest, which has an `Error`
 * class of its own.
 */
function asError(thrown: unknown): Error {
  if (thrown instanceof Error || isNativeError(thrown)) return thrown;
  return new Error(typeof thrown === 'string' ? thrown : inspect(thrown), { cause: thrown });
}
