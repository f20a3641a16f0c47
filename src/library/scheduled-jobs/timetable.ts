// Works out when a scheduled job is due, and which runs it owes after a gap. All times are Unix
// milliseconds. A tick is one of the times on the schedule.

import { Cron } from 'croner';
import { clearInterval, setInterval } from '../../base/real-timers.ts';
import { isSameRun } from '../../jobs/period.ts';
import type { LastTick } from '../locks/lock-source.ts';

/** Agents record a job's last tick in whole seconds. */
const INTERVAL_STEP_MS = 1000;
const CATCH_UP_MS_MIN = 1000;
/** The wall clock can jump, so we reread it this often while the next run is far off. */
const CLOCK_POLL_MS = 10_000;
/** The longest delay that `setTimeout` accepts. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export interface DueRun {
  readonly atMs: number;
  /** The run is missed if it hasn't started by this time. */
  readonly untilMs: number;
}

export class Timetable {
  /** The first tick after `ms`, or infinity if there is none. */
  readonly next: (ms: number) => number;
  /** The last tick before `ms`, or minus infinity if there is none. */
  readonly previous: (ms: number) => number;
  /** How late a run may start. Without this, it may start until the next one is due. */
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
      this.next = (ms) => (Math.floor(ms / when) + 1) * when;
      this.previous = (ms) => (Math.ceil(ms / when) - 1) * when;
    } else {
      // This throws if the time zone doesn't exist. Cron must always get one, or it would use local
      // time, and the hosts would disagree.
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
   * Yields each run after `lastMs` as it comes due, skipping those that are already too late.
   * Throws when `stop` aborts.
   */
  async *runs(lastMs: number, stop: AbortSignal): AsyncGenerator<DueRun, void, undefined> {
    let fromMs = lastMs;
    for (;;) {
      const due = this.#nextDueRun(fromMs, Date.now());
      if (due === null) return;
      await sleepUntil(due.atMs, stop, fromMs);
      const nowMs = Date.now();
      if (nowMs >= due.atMs) yield due;
      // If the clock was set back, go back with it. The agents won't grant the same tick twice.
      fromMs = Math.min(due.atMs, nowMs);
    }
  }

  /**
   * The latest tick that is past its `catchUpMs`. Without that option, no tick ever expires in this
   * sense, because the next run reports whatever was missed.
   */
  latestExpiredMs(nowMs: number): number {
    if (this.catchUpMs === undefined) return Number.NEGATIVE_INFINITY;
    return this.#atOrBefore(nowMs - this.catchUpMs);
  }

  /**
   * By when the next run has to start, if the last one was at `atMs`, or 0 for never. Five minutes
   * later, the agents call the job overdue.
   *
   * Without `catchUpMs`, this is the next tick itself. That run may still start until the tick after
   * it, but nobody wants to hear of a missed monthly job a month late.
   */
  nextDeadlineMs(atMs: number): number {
    const nextMs = this.next(atMs);
    return nextMs === Number.POSITIVE_INFINITY ? 0 : nextMs + (this.catchUpMs ?? 0);
  }

  /**
   * The first tick that the job owes after its last run. That is simply the next one, unless the
   * schedule has been edited.
   *
   * Suppose a daily job ran at 03:00, and a deploy at noon adds a run at 09:00. Today's 09:00 was
   * never due, so it must not count as missed, and run at once. So we owe no tick before the one that
   * is nearest to what the last run expected: tomorrow's 03:00.
   */
  owedAfter(last: LastTick): number {
    const firstMs = this.next(last.atMs);
    const isEdited = last.nextMs !== 0 && last.nextMs !== firstMs;
    if (!isEdited || !Number.isFinite(firstMs)) return firstMs;

    // If the edit has only moved the run, say from 03:00 to 04:00, then today's is already done.
    const isDone = isSameRun(
      { at: last.atMs, next: last.nextMs },
      { at: firstMs, previous: this.previous(firstMs) },
    );
    return Math.max(isDone ? this.next(firstMs) : firstMs, this.#nearest(last.nextMs));
  }

  /** The first run after `lastMs` that isn't too late yet, or null if the schedule has ended. */
  #nextDueRun(lastMs: number, nowMs: number): DueRun | null {
    const oldestAllowedMs =
      this.catchUpMs === undefined ? this.#atOrBefore(nowMs) : nowMs - this.catchUpMs + 1;
    const atMs = this.#atOrAfter(Math.max(lastMs + 1, oldestAllowedMs));
    if (atMs === Number.POSITIVE_INFINITY) return null;
    const untilMs = this.catchUpMs === undefined ? this.next(atMs) : atMs + this.catchUpMs;
    return { atMs, untilMs };
  }

  #nearest(ms: number): number {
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
      clearInterval(clock);
      stop.removeEventListener('abort', check);
      settle();
    };
    // A real timer, or a test that skips ahead would have to sit through thousands of polls.
    const clock = setInterval(check, CLOCK_POLL_MS).unref();
    stop.addEventListener('abort', check);
    check();
  });
}
