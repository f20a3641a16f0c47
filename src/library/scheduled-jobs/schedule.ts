// Implements `cluster.schedule`, which runs a job each time that it is due. timetable.ts computes
// those times, called *ticks*, and job-reporter.ts reports the runs that failed or were missed.
//
// There is no central scheduler. Every host computes the same ticks on its own, and requests the
// job's lock at each tick. The cluster grants the lock only once per tick, so one host runs the job
// and the rest are told that it's done.

import { setMaxListeners } from 'node:events';
import { LOCK_NAME } from '../../api-types.ts';
import { assert } from '../../base/pure/assert.ts';
import { clearInterval, setInterval } from '../../base/real-timers.ts';
import { anySignal } from '../../client/any-signal.ts';
import { undisturbedMsOf } from '../../run/lease-holder.ts';
import {
  type Lock,
  LockError,
  type ScheduledJob,
  type ScheduledRun,
  type ScheduleOptions,
} from '../cluster.ts';
import type { Closing } from '../locks/closing.ts';
import { checkCallbackArguments, SCHEDULE_OPTIONS } from '../locks/lock-arguments.ts';
import type { LockRequester } from '../locks/lock-requester.ts';
import {
  type LastScheduledRun,
  type LockSource,
  nameOfReportLock,
  type ObtainedLock,
  type ObtainResult,
} from '../locks/lock-source.ts';
import { isCausedByStop, isInterruption, runUnderLock } from '../locks/run-under-lock.ts';
import { interruptedError, JobReporter } from './job-reporter.ts';
import { type DueRun, sleepUntil, Timetable } from './timetable.ts';

/**
 * How often we check whether an edit of the schedule has postponed a job's *deadline*, the time by
 * which its next run should start. The agents report the job as overdue five minutes after the
 * deadline, so we get two checks in that time.
 */
const DEADLINE_POLL_MS = 120_000;

interface SchedulerDependencies {
  readonly source: LockSource;
  readonly requester: LockRequester;
  readonly closing: Closing;
}

/** Starts the scheduled jobs of one `Cluster`, and makes sure that their names are unique. */
export class Scheduler {
  readonly #deps: SchedulerDependencies;
  readonly #names = new Set<string>();

  constructor(deps: SchedulerDependencies) {
    this.#deps = deps;
  }

  /** Validates a schedule and starts it. The arguments are those of `cluster.schedule`. */
  add(
    name: string,
    when: string | number,
    callback: (run: ScheduledRun) => unknown,
    options: ScheduleOptions,
  ): ScheduledJob {
    // Check now, or a bad name or missing permission would go unnoticed until the job is due.
    checkCallbackArguments(name, callback, options, SCHEDULE_OPTIONS, []);
    const { timeZone = 'UTC', catchUpMs, onError, ...terms } = options;
    this.#deps.requester.check(name, terms);
    this.#checkName(name);
    const timetable = new Timetable(when, timeZone, catchUpMs);

    const stopping = new AbortController();
    this.#names.add(name);
    stopping.signal.addEventListener('abort', () => this.#names.delete(name));
    const stop = anySignal(this.#deps.closing.stopJobs, stopping.signal).signal;
    setMaxListeners(0, stop);
    const job = new Job({ name, timetable, terms, callback, onError, stop }, this.#deps);
    // Make `close` wait for the schedule to end. We omit `graceMs`, so that an idle job doesn't
    // lengthen the timeout of `close`.
    const untrack = this.#deps.closing.track({ name });
    void job.runWhenDue().finally(untrack);

    return {
      get nextAt() {
        const nextMs = timetable.next(Date.now());
        return stop.aborted || nextMs === Number.POSITIVE_INFINITY ? null : new Date(nextMs);
      },
      run: () => job.runNow(),
      stop: () => {
        const hint = 'call schedule() to start it again';
        stopping.abort(new LockError('closed', `the job ${name} was stopped`, hint));
      },
    };
  }

  #checkName(name: string): void {
    // Problems with the job are reported through an internal lock, whose name is the job's name
    // with a prefix. That longer name has to be valid too.
    if (!LOCK_NAME.test(nameOfReportLock(name, 'missed'))) {
      throw new LockError(
        'invalid-name',
        `${JSON.stringify(name)} is too long for a job name`,
        'use up to 56 characters',
      );
    }
    // The cluster would mistake a second schedule with this name for an edit of the first, and
    // could skip its runs as repeats.
    if (this.#names.has(name)) {
      throw new LockError(
        'invalid-name',
        `the job ${name} already has a schedule`,
        'give each schedule its own name, or stop() the old one first',
      );
    }
  }
}

interface JobDefinition {
  readonly name: string;
  readonly timetable: Timetable;
  /** The options with which we request the job's lock. */
  readonly terms: Omit<ScheduleOptions, 'timeZone' | 'catchUpMs' | 'onError'>;
  readonly callback: (run: ScheduledRun) => unknown;
  readonly onError: ScheduleOptions['onError'];
  /** Aborts when the schedule is stopped, or `cluster.close()` is called. */
  readonly stop: AbortSignal;
}

type TickOutcome =
  | { readonly kind: 'ran' }
  | { readonly kind: 'ran-elsewhere' }
  /** We didn't get the lock in time to start the run. */
  | { readonly kind: 'too-late' }
  /** The run started here and failed. No other host will repeat it. */
  | { readonly kind: 'failed'; readonly error: unknown }
  /** An error kept the run from starting here. Another host may still run it. */
  | { readonly kind: 'not-started'; readonly error: unknown };

/** Runs one scheduled job on this host, competing with the other hosts for each tick. */
class Job {
  readonly #definition: JobDefinition;
  readonly #deps: SchedulerDependencies;
  readonly #reporter: JobReporter;
  /** How long a run may continue before its signal aborts, if the job is stopped on purpose. */
  readonly #finishMs: number;

  constructor(job: JobDefinition, deps: SchedulerDependencies) {
    this.#definition = job;
    this.#deps = deps;
    this.#reporter = new JobReporter({ ...job, source: deps.source });
    this.#finishMs = undisturbedMsOf(job.terms.graceMs);
  }

  /** Runs the job on its schedule. Resolves once `stop` has aborted, or there are no more ticks. */
  async runWhenDue(): Promise<void> {
    const { name, stop } = this.#definition;
    const deadlinePoll = setInterval(() => this.#postponeDeadline(), DEADLINE_POLL_MS).unref();
    try {
      const last = await this.#deps.source.lastRun(name, stop, this.#reporter.onTrouble);
      if (last !== null) {
        this.#reporter.checkForInterruption(new Date(last.atMs));
        this.#postponeDeadline();
      }
      await this.#runTicksAfter(last);
    } catch (error) {
      if (!stop.aborted) throw error;
    } finally {
      clearInterval(deadlinePoll);
    }
  }

  /** Runs the job outside of its schedule. */
  async runNow(): Promise<unknown> {
    const { name, terms, stop } = this.#definition;
    const untrack = this.#deps.closing.track({ name, graceMs: terms.graceMs });
    try {
      const options = { ...terms, finishMs: this.#finishMs, keepsWaiting: false };
      const result = await this.#deps.requester.obtain(name, options, stop);
      assert(result.kind === 'obtained', 'only ifAvailable or a tick makes a lock unavailable');
      return await this.#runUnderLock(result.lock, new Date(), () => {});
    } finally {
      untrack();
    }
  }

  /** Tries to run each tick after `last` as it comes due, and reports what goes wrong. */
  async #runTicksAfter(last: LastScheduledRun | null): Promise<void> {
    const { timetable, stop } = this.#definition;
    const reporter = this.#reporter;
    // A job that has never run has no ticks to catch up on.
    const firstDueMs = last === null ? Number.POSITIVE_INFINITY : timetable.firstDueAfter(last);
    let lastKnownRunMs = last?.atMs ?? Date.now();
    reporter.checkForExpired(lastKnownRunMs, new Date());

    // `runs` yields the ticks after the given time, so we subtract 1 to include the first due tick.
    // We cap that time at now, in case a wrong clock put the last run in the future.
    for await (const due of timetable.runs(Math.min(firstDueMs - 1, Date.now()), stop)) {
      const tick = new Date(due.atMs);
      const outcome = await this.#runOneTick(due);
      if ('error' in outcome) reporter.reportError(outcome.error, tick);
      if (outcome.kind === 'ran-elsewhere') reporter.checkForInterruption(tick);
      if (outcome.kind !== 'too-late' && outcome.kind !== 'not-started') lastKnownRunMs = due.atMs;
      reporter.checkForExpired(lastKnownRunMs, tick);
    }
  }

  /** Requests the lock for one tick, and runs the job if we get it. */
  async #runOneTick({ atMs, untilMs }: DueRun): Promise<TickOutcome> {
    const tick = new Date(atMs);
    const startTimeout = new StartTimeout(untilMs, this.#definition.stop);
    let result: ObtainResult;
    try {
      result = await this.#obtainLockFor(tick, startTimeout.cancelWait);
    } catch (error) {
      return startTimeout.hasExpired ? { kind: 'too-late' } : { kind: 'not-started', error };
    } finally {
      startTimeout.clear();
    }
    if (result.kind === 'unavailable') return { kind: 'ran-elsewhere' };

    const { lock, lastRun } = result;
    // The lock may still be lost before the job starts.
    let hasStarted = false;
    try {
      await this.#runUnderLock(lock, tick, () => {
        hasStarted = true;
        if (lastRun !== null) this.#reporter.checkForGap(lastRun, tick);
      });
      return { kind: 'ran' };
    } catch (error) {
      if (!hasStarted) return { kind: 'not-started', error };
      return { kind: 'failed', error: this.#explainFailure(error, tick) };
    }
  }

  #obtainLockFor(tick: Date, cancelWait: AbortSignal): Promise<ObtainResult> {
    const { name, timetable, terms } = this.#definition;
    const atMs = tick.getTime();
    const options = {
      ...terms,
      tick,
      nextByMs: timetable.nextDeadlineMs(atMs),
      context: { previousMs: timetable.previous(atMs), nextMs: timetable.next(atMs) },
      finishMs: this.#finishMs,
      keepsWaiting: true,
      onTrouble: this.#reporter.onTrouble,
    };
    return this.#deps.requester.obtain(name, options, cancelWait);
  }

  /** Calls `onStart` and then the job's callback, under a lock that we have obtained. */
  #runUnderLock(obtained: ObtainedLock, tick: Date, onStart: () => void): Promise<unknown> {
    const { name, terms, callback, stop } = this.#definition;
    const start = (lock: Lock): Promise<unknown> => {
      onStart();
      const work = { name, graceMs: terms.graceMs };
      return this.#deps.closing.runJob(work, () => callback({ ...lock, tick }));
    };
    return runUnderLock(obtained, {
      callback: start,
      stopWork: stop,
      task: { finishMs: this.#finishMs },
    });
  }

  /**
   * Returns the error to report for a run that started and then failed. If the run was merely
   * stopped, or lost its lock, this is a `missed` error. Even a deliberate stop is worth reporting,
   * because no host will repeat the run.
   */
  #explainFailure(error: unknown, tick: Date): unknown {
    const { name, stop } = this.#definition;
    if (isCausedByStop(error, stop)) {
      return interruptedError(name, tick, 'because its program stopped it');
    }
    if (!isInterruption(error, 'lock-lost')) return error;
    return interruptedError(name, tick, `because ${(error as LockError).message}`);
  }

  /**
   * Postpones the job's deadline if an edit of the schedule has moved the next run to a later time.
   * Otherwise the agents would report the job as overdue by the old schedule.
   *
   * One call at startup isn't enough. During a rolling deploy, a program with the old schedule may
   * still run the job, which sets an early deadline again.
   */
  #postponeDeadline(): void {
    const { name, timetable } = this.#definition;
    const deadlineAfter = (last: LastScheduledRun): number | null => {
      const firstDueMs = timetable.firstDueAfter(last);
      const isLater = last.nextMs !== 0 && firstDueMs > last.nextMs;
      return isLater ? firstDueMs + (timetable.catchUpMs ?? 0) : null;
    };
    // If this fails, the next check tries again.
    this.#deps.source.postpone(name, deadlineAfter).catch(() => {});
  }
}

/** Ends the wait for a tick's lock when it is too late to start, or `stop` aborts. */
class StartTimeout {
  readonly cancelWait: AbortSignal;
  readonly #expired = new AbortController();
  readonly #cleared = new AbortController();
  readonly #unlink: () => void;

  constructor(untilMs: number, stop: AbortSignal) {
    const { signal, unlink } = anySignal(stop, this.#expired.signal);
    this.cancelWait = signal;
    this.#unlink = unlink;
    sleepUntil(untilMs, this.#cleared.signal).then(
      () => this.#expired.abort(new DOMException('the job is too late', 'TimeoutError')),
      () => {},
    );
  }

  get hasExpired(): boolean {
    return this.#expired.signal.aborted;
  }

  clear(): void {
    this.#unlink();
    this.#cleared.abort();
  }
}
