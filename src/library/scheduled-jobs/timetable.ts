// Works out when a scheduled job is due, and which runs it should catch up on after a gap. A *tick*
// is one of the times on the schedule. All times are Unix milliseconds.

import { Cron } from 'croner';
import { clearInterval, setInterval } from '../../base/real-timers.ts';
import { isSameRun } from '../../jobs/period.ts';
import type { LastScheduledRun } from '../locks/lock-source.ts';

/** An interval must be a multiple of this, because agents record ticks in whole seconds. */
const INTERVAL_STEP_MS = 1000;
const CATCH_UP_MS_MIN = 1000;
/** How often we reread the wall clock while we sleep, in case it has jumped. */
const CLOCK_POLL_MS = 10_000;
/** The longest delay that `setTimeout` accepts. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export interface DueRun {
  /** The run's tick. */
  readonly atMs: number;
  /** The run is missed if it hasn't started by this time. */
  readonly untilMs: number;
}

/** The ticks of one job, from a cron expression or an interval. */
export class Timetable {
  /** Returns the first tick after `ms`, or infinity if there is none. */
  readonly next: (ms: number) => number;
  /** Returns the last tick before `ms`, or minus infinity if there is none. */
  readonly previous: (ms: number) => number;
  /** How late a run may start. If undefined, a run may start until the next one is due. */
  readonly catchUpMs: number | undefined;

  /** Throws a TypeError or RangeError if the schedule is invalid or never comes due. */
  constructor(when: string | number, timeZone: string, catchUpMs: number | undefined) {
    this.catchUpMs = catchUpMs;
    if (catchUpMs !== undefined && !(Number.isFinite(catchUpMs) && catchUpMs >= CATCH_UP_MS_MIN)) {
      throw new RangeError(`catchUpMs must be at least ${CATCH_UP_MS_MIN}, and not Infinity`);
    }
    if (typeof when === 'number') {
      if (!(when > 0 && when % INTERVAL_STEP_MS === 0)) {
        throw new RangeError(
          `a job's interval must be a multiple of ${INTERVAL_STEP_MS} ms, not ${when}`,
        );
      }
      // Intervals count from the Unix epoch, so that all hosts compute the same ticks.
      this.next = (ms) => (Math.floor(ms / when) + 1) * when;
      this.previous = (ms) => (Math.ceil(ms / when) - 1) * when;
    } else {
      // `DateTimeFormat` throws if the time zone doesn't exist. We always give `Cron` a time zone,
      // or it would use local time, and the hosts would disagree.
      new Intl.DateTimeFormat('en', { timeZone });
      const cron = new Cron(when, { paused: true, timezone: timeZone });
      this.next = (ms) => cron.nextRun(new Date(ms))?.getTime() ?? Number.POSITIVE_INFINITY;
      this.previous = (ms) =>
        cron.previousRuns(1, new Date(ms))[0]?.getTime() ?? Number.NEGATIVE_INFINITY;
    }
    if (this.next(Date.now()) === Number.POSITIVE_INFINITY) {
      throw new RangeError(`'${when}' never occurs`);
    }
  }

  /**
   * Yields each run after `afterMs` as it comes due, skipping those that are already too late.
   * Throws when `stop` aborts.
   */
  async *runs(afterMs: number, stop: AbortSignal): AsyncGenerator<DueRun, void, undefined> {
    let fromMs = afterMs;
    for (;;) {
      const due = this.#nextDueRun(fromMs, Date.now());
      if (due === null) return;
      await sleepUntil(due.atMs, stop, fromMs);
      const nowMs = Date.now();
      if (nowMs >= due.atMs) yield due;
      // If the clock was set back, continue from the new time. That can't repeat a run, because the
      // agents grant each tick only once.
      fromMs = Math.min(due.atMs, nowMs);
    }
  }

  /**
   * Returns the latest tick that is at least `catchUpMs` old, and so too late to start. Returns
   * minus infinity if `catchUpMs` isn't set.
   */
  latestExpiredMs(nowMs: number): number {
    if (this.catchUpMs === undefined) return Number.NEGATIVE_INFINITY;
    return this.#atOrBefore(nowMs - this.catchUpMs);
  }

  /**
   * Returns the time by which the agents should expect the first run after `atMs` to start, or 0 if
   * there is no such run. If it hasn't started five minutes later, they report the job as overdue.
   *
   * Without `catchUpMs`, we return that run's tick rather than its `untilMs`, which is the
   * following tick. Otherwise, a missed monthly job would be reported a month late.
   */
  nextDeadlineMs(atMs: number): number {
    const nextMs = this.next(atMs);
    return nextMs === Number.POSITIVE_INFINITY ? 0 : nextMs + (this.catchUpMs ?? 0);
  }

  /**
   * Returns the first tick at which the job should run after `last`. That is simply the next tick,
   * unless the schedule has been edited.
   *
   * After an edit, we skip ahead to the tick nearest to `last.nextMs`, the next run under the old
   * schedule. Suppose a daily job ran at 03:00, and a deploy at noon adds a run at 09:00. Today's
   * 09:00 was never due, so we neither report it nor catch up on it. We resume tomorrow at 03:00.
   */
  firstDueAfter(last: LastScheduledRun): number {
    const firstMs = this.next(last.atMs);
    const isEdited = last.nextMs !== 0 && last.nextMs !== firstMs;
    if (!isEdited || !Number.isFinite(firstMs)) return firstMs;

    // If the edit only moved the run, say from 03:00 to 04:00, today's run is already done.
    const isRepeat = isSameRun(
      { at: last.atMs, next: last.nextMs },
      { at: firstMs, previous: this.previous(firstMs) },
    );
    return Math.max(isRepeat ? this.next(firstMs) : firstMs, this.#nearestTick(last.nextMs));
  }

  /** Returns the first run after `afterMs` that may still start, or null if there is none. */
  #nextDueRun(afterMs: number, nowMs: number): DueRun | null {
    const oldestAllowedMs =
      this.catchUpMs === undefined ? this.#atOrBefore(nowMs) : nowMs - this.catchUpMs + 1;
    const atMs = this.#atOrAfter(Math.max(afterMs + 1, oldestAllowedMs));
    if (atMs === Number.POSITIVE_INFINITY) return null;
    const untilMs = this.catchUpMs === undefined ? this.next(atMs) : atMs + this.catchUpMs;
    return { atMs, untilMs };
  }

  #nearestTick(ms: number): number {
    const beforeMs = this.previous(ms);
    const afterMs = this.#atOrAfter(ms);
    return ms - beforeMs < afterMs - ms ? beforeMs : afterMs;
  }

  #atOrBefore(ms: number): number {
    return this.previous(ms + 1);
  }

  #atOrAfter(ms: number): number {
    return this.next(ms - 1);
  }
}

/**
 * Resolves when the wall clock reaches `atMs`, or is set back to before `fromMs`. Rejects when
 * `stop` aborts.
 */
export function sleepUntil(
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
      clearInterval(clockPoll);
      stop.removeEventListener('abort', check);
      settle();
    };
    // The timer above doesn't notice when the wall clock jumps, so we also poll. The poll uses a
    // real timer (real-timers.ts). With a fake one, a test that skips ahead would run thousands of
    // polls.
    const clockPoll = setInterval(check, CLOCK_POLL_MS).unref();
    stop.addEventListener('abort', check);
    check();
  });
}
