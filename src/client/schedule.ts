// The times of a scheduled job, and until when a run that was missed may still start. The hosts do not agree on them: each one calculates the
// same times.

import timers from 'node:timers';
import { Cron } from 'croner';
import { LockError } from './cluster.ts';

/** The agents keep the last time of each job in seconds. */
const INTERVAL_STEP_MS = 1000;
const CATCH_UP_MS_MIN = 1000;
/** How often to read the wall clock, which can change, while the next run is far away. */
const CLOCK_MS = 10_000;
/** The clock of another host may be behind by this much, so that it may still start a job that is too late here. */
const CLOCK_OFF_MS = 1000;
/** The limit of timers. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Imported from node:timers, because tests may fake the global timers, and would then wait for thousands of intervals. */
const { setInterval, clearInterval } = timers;

export interface DueRun {
  readonly atMs: number;
  /** If the run could not start until then, it is missed. */
  readonly untilMs: number;
}

export class Timetable {
  /** The first scheduled time after `ms`. Infinite: there is none. */
  readonly next: (ms: number) => number;
  /** The last scheduled time before `ms`. */
  readonly previous: (ms: number) => number;
  readonly catchUpMs: number | undefined;

  /** Throws a TypeError or RangeError. */
  constructor(when: string | number, timeZone: string, catchUpMs: number | undefined) {
    this.catchUpMs = catchUpMs;
    if (catchUpMs !== undefined && !(catchUpMs >= CATCH_UP_MS_MIN))
      throw new RangeError(`catchUpMs is at least ${CATCH_UP_MS_MIN}`);
    if (typeof when === 'number') {
      if (!(when > 0 && when % INTERVAL_STEP_MS === 0))
        throw new RangeError(
          `the interval of a job is a multiple of ${INTERVAL_STEP_MS} ms, not ${when}`,
        );
      this.next = (ms) => (Math.floor(ms / when) + 1) * when;
      this.previous = (ms) => (Math.ceil(ms / when) - 1) * when;
    } else {
      // Throws if the time zone does not exist. Without one, Cron would use that of the host, and the hosts would not agree.
      new Intl.DateTimeFormat('en', { timeZone });
      const cron = new Cron(when, { paused: true, timezone: timeZone });
      this.next = (ms) => cron.nextRun(new Date(ms))?.getTime() ?? Number.POSITIVE_INFINITY;
      this.previous = (ms) =>
        cron.previousRuns(1, new Date(ms))[0]?.getTime() ?? Number.NEGATIVE_INFINITY;
    }
    if (this.next(Date.now()) === Number.POSITIVE_INFINITY)
      throw new RangeError(`'${when}' never occurs`);
  }

  /** Returns the runs after that of `lastMs`, each when it is due, without those that are too late. Throws when `stop` aborts. */
  async *runs(lastMs: number, stop: AbortSignal): AsyncGenerator<DueRun, void, undefined> {
    let fromMs = lastMs;
    for (;;) {
      const due = this.#after(fromMs, Date.now());
      if (due === null) return;
      await clockReaches(due.atMs, stop, fromMs);
      const nowMs = Date.now();
      if (nowMs >= due.atMs) yield due;
      // Otherwise, the clock was wrong and is set back. The agents do not start the same run again.
      fromMs = Math.min(due.atMs, nowMs);
    }
  }

  /** The last time that is too late to run, if `catchUpMs` limits that. Otherwise, the next run reports it. */
  tooLate(nowMs: number): number {
    return this.catchUpMs === undefined
      ? Number.NEGATIVE_INFINITY
      : this.previous(nowMs - this.catchUpMs + 1);
  }

  #after(lastMs: number, nowMs: number): DueRun | null {
    const tooLateMs =
      this.catchUpMs === undefined ? this.previous(nowMs + 1) - 1 : nowMs - this.catchUpMs;
    const atMs = this.next(Math.max(lastMs, tooLateMs));
    if (atMs === Number.POSITIVE_INFINITY) return null;
    return {
      atMs,
      untilMs: this.catchUpMs === undefined ? this.next(atMs) : atMs + this.catchUpMs,
    };
  }
}

/** Resolves at this time of the wall clock, or if it is set back before `fromMs`. Rejects when `stop` aborts. */
function clockReaches(
  atMs: number,
  stop: AbortSignal,
  fromMs = Number.NEGATIVE_INFINITY,
): Promise<void> {
  return new Promise((resolve, reject) => {
    let timer: NodeJS.Timeout | undefined;
    const check = (): void => {
      clearTimeout(timer);
      const nowMs = Date.now();
      if (stop.aborted) end(() => reject(stop.reason));
      else if (nowMs >= atMs || nowMs < fromMs) end(resolve);
      else timer = setTimeout(check, Math.min(atMs - nowMs, TIMER_MS_MAX));
    };
    const end = (settle: () => void): void => {
      clearInterval(clock);
      stop.removeEventListener('abort', check);
      settle();
    };
    const clock = setInterval(check, CLOCK_MS).unref();
    stop.addEventListener('abort', check);
    check();
  });
}

export type JobProblem = 'failed' | 'missed';

interface ScheduledDependencies {
  readonly name: string;
  readonly timetable: Timetable;
  readonly lastTick: (giveUp: AbortSignal) => Promise<Date | null>;
  /** Resolves when the last run has ended. */
  readonly wasInterrupted: (giveUp: AbortSignal) => Promise<boolean>;
  /** Several programs notice the same problem, and one reports it: see `LockSource`. */
  readonly claimReport: (problem: JobProblem, tick: Date, giveUp: AbortSignal) => Promise<number>;
  /** Returns false if the job has already run at this time. `onStart` is called before it runs, with its last time before. */
  readonly run: (
    tick: Date,
    giveUp: AbortSignal,
    onStart: (last: Date | null) => void,
  ) => Promise<boolean>;
  readonly onError: (error: unknown, tick: Date) => void;
  readonly stop: AbortSignal;
}

/**
 * Runs a job at each of its times, until `stop` aborts. The host that runs it next reports the times at which no host did. If a run fails with
 * its program or host, the other programs notice that, or the next one that starts.
 */
export async function runScheduled(deps: ScheduledDependencies): Promise<void> {
  const { name, timetable, lastTick, wasInterrupted, claimReport, run, onError, stop } = deps;
  const report = (tick: Date, reporting: Promise<void>): void =>
    void reporting.catch((error) => !stop.aborted && onError(error, tick));
  const reportInterrupted = async (tick: Date): Promise<void> => {
    if (!(await wasInterrupted(stop))) return;
    if ((await claimReport('failed', tick, stop)) < tick.getTime())
      onError(
        interrupted(name, tick, 'or did not start, because its program or host failed'),
        tick,
      );
  };
  const reportMissed = async (ranMs: number, untilMs: number): Promise<void> => {
    if (timetable.next(ranMs) > untilMs) return;
    const tick = new Date(untilMs);
    // Without `catchUpMs`, only the next run notices these times. Its report must not wait for the agent: the program may end before that.
    const reportedMs =
      timetable.catchUpMs === undefined ? ranMs : await claimReport('missed', tick, stop);
    const firstMs = timetable.next(Math.max(ranMs, reportedMs));
    if (firstMs <= untilMs) onError(missed(name, firstMs, untilMs), tick);
  };
  let isLooking = false;
  /** `begunMs`: the last run that this program knows. */
  const reportTooLate = async (begunMs: number): Promise<void> => {
    if (isLooking || timetable.tooLate(Date.now()) <= begunMs) return;
    isLooking = true;
    try {
      await clockReaches(Date.now() + CLOCK_OFF_MS, stop);
      const last = await lastTick(stop);
      if (last !== null)
        await reportMissed(last.getTime(), timetable.tooLate(Date.now() - CLOCK_OFF_MS));
    } finally {
      isLooking = false;
    }
  };
  try {
    // A job that never ran has missed nothing. If the last run was in the future, a clock was wrong.
    const last = await lastTick(stop);
    const lastMs = last?.getTime() ?? Number.POSITIVE_INFINITY;
    if (last !== null) report(last, reportInterrupted(last));
    let begunMs = last?.getTime() ?? Date.now();
    report(new Date(), reportTooLate(begunMs));
    for await (const { atMs, untilMs } of timetable.runs(Math.min(lastMs, Date.now()), stop)) {
      const tick = new Date(atMs);
      const [waiting, late] = [new AbortController(), new AbortController()];
      const giveUp = AbortSignal.any([stop, late.signal]);
      clockReaches(untilMs, waiting.signal).then(
        () => late.abort(new DOMException('the job is too late', 'TimeoutError')),
        () => {},
      );
      let hasStarted = false;
      try {
        const hasRun = await run(tick, giveUp, (last) => {
          hasStarted = true;
          begunMs = atMs;
          waiting.abort();
          if (last !== null) report(tick, reportMissed(last.getTime(), timetable.previous(atMs)));
        });
        if (!hasRun) report(tick, reportInterrupted(tick));
        begunMs = atMs;
      } catch (error) {
        if (hasStarted || !late.signal.aborted) onError(error, tick);
      } finally {
        waiting.abort();
      }
      report(tick, reportTooLate(begunMs));
    }
  } catch (error) {
    if (!stop.aborted) throw error;
  }
}

function missed(name: string, firstMs: number, lastMs: number): LockError {
  const [first, last] = [firstMs, lastMs].map((ms) => new Date(ms).toISOString());
  const when = first === last ? `at ${first}` : `from ${first} until ${last}`;
  const hint = `an earlier run took too long, or no host could start it: quorate status ${name}`;
  return new LockError('missed', `the job ${name} did not run ${when}`, hint);
}

export function interrupted(name: string, tick: Date, why: string): LockError {
  const message = `the job ${name} of ${tick.toISOString()} was interrupted, ${why}`;
  return new LockError(
    'missed',
    message,
    'check how far it got. To run it again: run() of the scheduled job',
  );
}

/** The default of `onError`. */
export function warnOfJob(name: string, tick: Date, error: unknown): void {
  const isMissed =
    error instanceof LockError && (error.code === 'missed' || error.code === 'wrong-clock');
  const text = error instanceof Error ? error.message : String(error);
  const detail = isMissed ? error.hint : error instanceof Error ? error.stack : undefined;
  const message = isMissed ? text : `the job ${name} of ${tick.toISOString()} failed: ${text}`;
  process.emitWarning(message, {
    code: isMissed ? 'QUORATE_JOB_MISSED' : 'QUORATE_JOB_FAILED',
    ...(detail && { detail }),
  });
}
