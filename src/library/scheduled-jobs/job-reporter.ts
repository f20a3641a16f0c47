// Tells the program what went wrong with a scheduled job, through its `onError` or a warning.
//
// Nobody may be around when a run is missed, so problems are reported after the fact. Whichever
// host runs the job next reports the ticks that nobody ran. If a run dies with its program or host,
// the other programs notice, or else the next one to start does. Several programs may notice the
// same thing, so each claims its report first (`LockSource.claimReport`).

import { inspect } from 'node:util';
import { isNativeError } from 'node:util/types';
import { LockError, type ScheduleOptions } from '../cluster.ts';
import { hasStopped } from '../locks/holding.ts';
import { warnOfWait } from '../locks/lock-requester.ts';
import type { LastTick, LockSource, ObtainOptions } from '../locks/lock-source.ts';
import { sleepUntil, type Timetable } from './timetable.ts';

/** Another host's clock may be this far behind, so it may still start a run we've given up on. */
const CLOCK_SKEW_MS = 1000;

interface ReporterDependencies {
  readonly name: string;
  readonly timetable: Timetable;
  readonly source: LockSource;
  readonly onError: ScheduleOptions['onError'];
  /** Aborts when the schedule is stopped. */
  readonly stop: AbortSignal;
}

/** Its checks run in the background, so that they can't delay the next run. */
export class JobReporter {
  readonly #deps: ReporterDependencies;
  #isCheckingExpired = false;

  constructor(deps: ReporterDependencies) {
    this.#deps = deps;
  }

  /** Reports that the job can't ask for its lock. The source tells outages apart by this function. */
  readonly onTrouble: ObtainOptions['onTrouble'] = (error) => {
    if (this.#deps.onError === undefined) warnOfWait(this.#deps.name, error);
    else void this.#deliver(error, new Date());
  };

  reportError(thrown: unknown, tick: Date): void {
    if (!hasStopped(thrown, this.#deps.stop)) void this.#deliver(asError(thrown), tick);
  }

  /** Waits for the run of this tick to end, and reports it if its program or host failed. */
  checkForInterruption(due: Date): void {
    const { name, source, stop } = this.#deps;
    this.#inBackground(due, async () => {
      if (!(await source.wasInterrupted(name, stop))) return;
      // Go by the run's own tick. If it ran earlier on another schedule, we would report it again.
      const last = await source.lastTick(name, stop, this.onTrouble);
      const tick = new Date(Math.min(due.getTime(), last?.atMs ?? due.getTime()));
      const reportedMs = await source.claimReport(name, 'failed', tick, stop);
      if (reportedMs >= tick.getTime()) return;
      const why = 'or did not start, because its program or host failed';
      this.reportError(interruptedError(name, tick, why), tick);
    });
  }

  /** Reports the ticks between `last` and the `tick` that has just started here. */
  checkForGap(last: LastTick, tick: Date): void {
    const previousMs = this.#deps.timetable.previous(tick.getTime());
    this.#inBackground(tick, () => this.#reportMissed(last, previousMs));
  }

  /** Reports the ticks after the last run that are now past their `catchUpMs`. */
  checkForExpired(lastKnownRunMs: number, tick: Date): void {
    const { name, timetable, source, stop } = this.#deps;
    this.#inBackground(tick, async () => {
      if (this.#isCheckingExpired || timetable.latestExpiredMs(Date.now()) <= lastKnownRunMs) {
        return;
      }
      this.#isCheckingExpired = true;
      try {
        await sleepUntil(Date.now() + CLOCK_SKEW_MS, stop);
        const last = await source.lastTick(name, stop, this.onTrouble);
        if (last === null) return;
        await this.#reportMissed(last, timetable.latestExpiredMs(Date.now() - CLOCK_SKEW_MS));
      } finally {
        this.#isCheckingExpired = false;
      }
    });
  }

  /** Reports the ticks after `last`, up to and including `untilMs`. */
  async #reportMissed(last: LastTick, untilMs: number): Promise<void> {
    const { name, timetable, source, stop } = this.#deps;
    const owedMs = timetable.owedAfter(last);
    if (owedMs > untilMs) return;

    const tick = new Date(untilMs);
    // Without `catchUpMs`, only the next run notices the gap, so there is nothing to claim. Waiting
    // for the agent could even lose the report, if the program exits first.
    const mustClaim = timetable.catchUpMs !== undefined;
    const reportedMs = mustClaim ? await source.claimReport(name, 'missed', tick, stop) : last.atMs;
    const firstMs = Math.max(owedMs, timetable.next(Math.max(last.atMs, reportedMs)));
    if (firstMs <= untilMs) this.reportError(missedError(name, firstMs, untilMs), tick);
  }

  #inBackground(tick: Date, check: () => Promise<void>): void {
    check().catch((error) => {
      if (!this.#deps.stop.aborted) this.reportError(error, tick);
    });
  }

  /** The schedule must go on even if the program's `onError` throws. */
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

export function interruptedError(name: string, tick: Date, why: string): LockError {
  const message = `the job ${name} of ${tick.toISOString()} was interrupted, ${why}`;
  return new LockError(
    'missed',
    message,
    'check how far it got. To run it again, call run() on the scheduled job',
  );
}

/** The default for `onError`. */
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

/** Neither check is enough: a DOMException isn't native, and Jest has an `Error` of its own. */
function asError(thrown: unknown): Error {
  if (thrown instanceof Error || isNativeError(thrown)) return thrown;
  return new Error(typeof thrown === 'string' ? thrown : inspect(thrown), { cause: thrown });
}
