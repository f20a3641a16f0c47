// Works out when a scheduled job is due, and which runs it owes after a gap.

import { Cron } from 'croner';
import { clearInterval, setInterval } from '../base/real-timers.ts';
import { isSameRun } from '../jobs/period.ts';

/** Agents record a job's last tick in whole seconds. */
const INTERVAL_STEP_MS = 1000;
const CATCH_UP_MS_MIN = 1000;
/** The wall clock can jump, so we reread it this often while the next run is far off. */
const CLOCK_POLL_MS = 10_000;
/** The longest delay that `setTimeout` accepts. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export interface LastTick {
  readonly atMs: number;
  /** The next time on the schedule of that run, which may not be ours, or 0 if there was none. */
  readonly nextMs: number;
}

export interface DueRun {
  readonly atMs: number;
  /** The run is missed if it hasn't started by this time. */
  readonly untilMs: number;
}

export class Timetable {
  /** The first scheduled time after `ms`, or infinity if there is none. */
  readonly next: (ms: number) => number;
  /** The last scheduled time before `ms`. */
  readonly previous: (ms: number) => number;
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
      const due = this.#after(fromMs, Date.now());
      if (due === null) return;
      await sleepUntil(due.atMs, stop, fromMs);
      const nowMs = Date.now();
      if (nowMs >= due.atMs) yield due;
      // If the clock was set back, go back with it. The agents won't grant the same tick twice.
      fromMs = Math.min(due.atMs, nowMs);
    }
  }

  /**
   * The latest scheduled time that is past its `catchUpMs`. Without that option there is none,
   * because the next run reports whatever was missed.
   */
  latestExpiredMs(nowMs: number): number {
    return this.catchUpMs === undefined
      ? Number.NEGATIVE_INFINITY
      : this.previous(nowMs - this.catchUpMs + 1);
  }

  /**
   * By when the run after the one at `atMs` has to start, or 0 if there is none. Without `catchUpMs`
   * it may still start much later, but nobody wants to hear of a missed monthly job a month late.
   */
  nextDeadlineMs(atMs: number): number {
    const nextMs = this.next(atMs);
    return nextMs === Number.POSITIVE_INFINITY ? 0 : nextMs + (this.catchUpMs ?? 0);
  }

  /**
   * The first run that the job owes after `last`: the one that `last` expected, at the nearest of
   * our times. If we simply took our next time, one that was added to the schedule since would count
   * as missed, and run at once.
   */
  owedAfter({ atMs, nextMs }: LastTick): number {
    const firstMs = this.next(atMs);
    if (nextMs === 0 || nextMs === firstMs || !Number.isFinite(firstMs)) return firstMs;
    const hasRun = isSameRun(
      { at: atMs, next: nextMs },
      { at: firstMs, previous: this.previous(firstMs) },
    );
    return Math.max(hasRun ? this.next(firstMs) : firstMs, this.#nearest(nextMs));
  }

  #nearest(ms: number): number {
    const beforeMs = this.previous(ms);
    const afterMs = this.next(ms - 1);
    return ms - beforeMs < afterMs - ms ? beforeMs : afterMs;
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
