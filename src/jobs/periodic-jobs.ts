// Runs a job at most once per period across the whole cluster (`quorate run --every`). A job has
// the name of its lock.
//
// A lock alone isn't enough. Host A's timer fires at 03:00:00, and A takes the lock, runs a quick
// backup and releases it. B's timer fires at 03:00:02, finds the lock free, and runs it again.
//
// So the holder first writes the period and its fencing token into the job's *entry* in the cluster
// state (last-run.ts). The write is void unless the lock is still held with that token (R9 in
// quorum/RULES.md). The work starts once the holder sees the entry and still has the lock.
//
// - The work never starts twice, because every later holder sees the entry.
// - A write that arrives after its host has lost the lock is void, so it doesn't use up the period.
//   A holder that gets no answer simply writes again.
// - If the job's program exits or is too late to start the work, its host *gives back* the period:
//   the host restores the previous entry, so that another host can run the job.
// - If the holder fails after its write, nobody can tell whether the work started. The job is not
//   run again in this period.

import type { AgentContext } from '../agent/context.ts';
import type { Clock } from '../agent/driver-interfaces.ts';
import type { StartGate } from '../agent/leases/start-gate.ts';
import type { LeaseNotHeldJson } from '../api-types.ts';
import { rfc3339 } from '../base/time.ts';
import { hasRoomFor, NAMESPACES } from '../quorum/index.ts';
import type { ClockComparison } from './clock-comparison.ts';
import { exitText } from './job-problems.ts';
import { entryFor, isFailing, type LastRun, lastRunOf, lastRuns } from './last-run.ts';
import { hasAlreadyRun, isSameRun, type Period, unixStartOf } from './period.ts';

export interface PeriodicJobsDependencies
  extends Pick<AgentContext, 'view' | 'command' | 'after' | 'emit'> {
  readonly clock: Pick<Clock, 'nowMs' | 'wallClockMs'>;
  readonly compareClock: ClockComparison['compare'];
  /** Whether a job has finished on this host, but its lock isn't free yet. */
  readonly isReleasingJob: () => boolean;
}

/**
 * We tolerate a clock error of one period, but at least this much. A wrong clock never makes a
 * period start twice. But a host whose clock is ahead records future periods. If that host fails,
 * the job pauses until the other hosts' clocks pass the last recorded period.
 */
const CLOCK_TOLERANCE_MS_MIN = 60_000;
/** If a program exits just as it gets the lock, its host gives the period back within this time. */
const GIVE_BACK_WITHIN_MS = 1000;
/** How long a stopping agent waits for the voters to confirm that its jobs' locks are free. */
const RELEASE_WAIT_MS_MAX = 2000;
const RELEASE_POLL_MS = 20;
/**
 * How long the agent stays up after a job's program has crashed. Only this agent knows of the
 * crash. Other programs that schedule the job ask about the run every two seconds, and we must
 * still be there to answer, so that one of them can report the interrupted run.
 */
const LINGER_AFTER_CRASH_MS = 3000;
const RESULT_RETRY_MS = 1000;
/** The largest time that a Date can hold. */
const DATE_MS_MAX = 8.64e15;

/** A job's scheduled times before and after the requested run. */
interface AdjacentTimes {
  readonly previousAtS?: number | undefined;
  readonly nextAtS?: number | undefined;
}

export class PeriodicJobs {
  readonly #deps: PeriodicJobsDependencies;
  /** The writes in flight, keyed by lock and token, each with the callback to run afterward. */
  readonly #pendingWrites = new Map<string, () => void>();
  /** For each job, the run that this host last replaced with its own. `#giveBack` restores it. */
  readonly #previousRuns = new Map<string, LastRun | undefined>();

  /** The result of `#newestSettledStartS` for one version of the cluster state. */
  #newestSettledCache: { readonly version: number; readonly sinceS: number } | null = null;
  #lastCrashAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: PeriodicJobsDependencies) {
    this.#deps = deps;
  }

  /**
   * Returns the *gate* (start-gate.ts) that decides whether a client may run the job in this
   * period. A new job has to wait while the cluster has `jobsMax` jobs.
   */
  gateFor(
    lock: string,
    period: Period,
    nextByS = 0,
    jobsMax = Number.POSITIVE_INFINITY,
    { previousAtS, nextAtS }: AdjacentTimes = {},
  ): StartGate {
    const { emit, view } = this.#deps;
    const whyClosed: StartGate['whyClosed'] = (token) =>
      this.#whyOverQuota(lock, period, token, jobsMax) ??
      this.#whyCannotRun(lock, period, token, previousAtS);
    const newRunWithToken = (token: number): LastRun => ({
      ...this.#newRun(lock, period, token),
      nextByS,
      nextAtS,
    });
    return {
      whyClosed,
      tryPass: (token) => whyClosed(token) === null && this.#tryStart(newRunWithToken(token)),
      isCommitted: (token) => this.#isCommitted(lock, token),
      undo: (token, release) => this.#giveBack(newRunWithToken(token), release),
      finish: (token, exitCode, release) => this.#finish(lock, token, exitCode, release),
      grantFields: () => ({
        lastPeriodAt: this.#previousPeriodAt(lock),
        ...expectedAtField(this.#previousRuns.get(lock)),
      }),
      onEnded: (turn, exitCode, cause) => {
        if (exitCode === null) this.#lastCrashAtMs = this.#deps.clock.nowMs();
        const result =
          exitCode === null
            ? { reason: cause ?? 'its program exited or hung' }
            : { exitCode, reason: cause ?? exitText(exitCode) };
        const type = exitCode === 0 ? 'job-done' : 'job-failed';
        emit({ type, member: view().name, lock, ...turn, ...result });
      },
    };
  }

  /** Returns when each job's last period began, by job name. */
  lastPeriods(): ReadonlyMap<string, string> {
    const runs = lastRuns(this.#deps.view());
    return new Map(runs.map(({ job, period }) => [job, rfc3339(1000 * unixStartOf(period))]));
  }

  /**
   * Returns when each job is next due, by job name. A job without a schedule has no `expectedAt`.
   */
  expectedRuns(): ReadonlyMap<string, { expectedAt?: string }> {
    return new Map(lastRuns(this.#deps.view()).map((run) => [run.job, expectedAtField(run)]));
  }

  /**
   * Emits `job-failed` if a lost lock has interrupted a run. Every host does this, because the one
   * that ran the job may be down.
   */
  onLockLost(member: string, lock: string, slot: number, token: number): void {
    const last = this.#lastRunOf(lock);
    if (last?.token !== token || last.result !== 'interrupted') return;
    const reason = 'its host failed, was paused or was cut off';
    this.#deps.emit({ type: 'job-failed', member, lock, slot, token, reason });
  }

  /**
   * Starts writing the period if necessary, and returns whether the work may begin. The caller
   * holds the lock with this token, and should try again whenever the cluster state changes.
   */
  #tryStart(run: LastRun): boolean {
    const { job: lock, token } = run;
    const last = this.#lastRunOf(lock);
    if (last?.token === token) return true;
    if (this.#pendingWrites.has(`${lock} ${token}`)) return false;
    this.#forgetExpiredJobs();
    this.#previousRuns.set(lock, last);
    this.#write(run, () => {});
    return false;
  }

  /**
   * Removes jobs from `#previousRuns` once they are gone from the cluster state. The map would
   * otherwise grow forever if a program generates job names.
   */
  #forgetExpiredJobs(): void {
    const entries = this.#deps.view().entries('period');
    const knownJobs = new Set(entries.map(({ name }) => name));
    for (const lock of this.#previousRuns.keys()) {
      if (!knownJobs.has(lock)) this.#previousRuns.delete(lock);
    }
  }

  #newRun(job: string, period: Period, token: number): LastRun {
    const { clock, view } = this.#deps;
    const last = this.#lastRunOf(job);
    return {
      job,
      period,
      token,
      host: view().name,
      startedAtS: Math.floor(clock.wallClockMs(clock.nowMs()) / 1000),
      nextByS: 0,
      result: 'running',
      followsFailure: last !== undefined && isFailing(last),
    };
  }

  /**
   * Records the result, and then calls `release`. With a failover delay, a job can keep running and
   * finish while there is no majority to accept the write. So we retry until the result is recorded
   * or the lock is lost.
   */
  #finish(lock: string, token: number, exitCode: number | null, release: () => void): void {
    const run = this.#lastRunOf(lock);
    if (run?.token !== token || run.result !== 'running') {
      release();
      return;
    }
    this.#write({ ...run, result: exitCode ?? 'unknown' }, () => {
      const retry = (): void => this.#finish(lock, token, exitCode, release);
      if (this.#lastRunOf(lock)?.result === 'running') this.#deps.after(RESULT_RETRY_MS, retry);
      else release();
    });
  }

  /**
   * Gives back a period whose work won't start, by restoring the previous run. For a new job, we
   * make up a run dated one second before the period. Calls `release` once the write has succeeded
   * or failed.
   */
  #giveBack(run: LastRun, release: () => void): void {
    const { job: lock, period, token } = run;
    const key = `${lock} ${token}`;
    const previousRun: LastRun = this.#previousRuns.get(lock) ?? {
      ...run,
      period: { ...period, startS: Math.max(0, period.startS - 1) },
      // Leave out the schedule, or `isSameRun` would take the real run for a repeat of this one.
      nextAtS: undefined,
      result: 'unknown',
    };
    const write = (): void => this.#write({ ...previousRun, token }, release);
    if (this.#pendingWrites.has(key)) this.#pendingWrites.set(key, write);
    else write();
  }

  /**
   * Calls `done` once the agent may stop. We first wait briefly until the locks of finished jobs
   * are free. If we stopped with such a lock, the other hosts would report that the job had failed
   * with its host. If a job's program has just crashed, we also wait out `LINGER_AFTER_CRASH_MS`.
   */
  whenReadyToStop(
    done: () => void,
    untilMs = this.#deps.clock.nowMs() + RELEASE_WAIT_MS_MAX,
  ): void {
    const { clock, isReleasingJob, after } = this.#deps;
    const mustLinger = clock.nowMs() < this.#lastCrashAtMs + LINGER_AFTER_CRASH_MS;
    if (mustLinger || (isReleasingJob() && clock.nowMs() < untilMs)) {
      after(RELEASE_POLL_MS, () => this.whenReadyToStop(done, untilMs));
    } else {
      done();
    }
  }

  /** Returns when the period of the job's previous run began, or null for a new job. */
  #previousPeriodAt(lock: string): string | null {
    const last = this.#previousRuns.get(lock);
    return last === undefined ? null : formatTime(1000 * unixStartOf(last.period));
  }

  /** Writes a run to the cluster state, and calls `onDone` whether or not that succeeds. */
  #write(run: LastRun, onDone: () => void): void {
    const key = `${run.job} ${run.token}`;
    this.#pendingWrites.set(key, onDone);
    const entry = entryFor(run);
    const entries = this.#deps.view().entries('period');
    const current = entries.find(({ name }) => name === run.job);
    // Never make the entry expire sooner. Otherwise a request with a short period could make the
    // cluster forget a weekly job before its week ends.
    const untilS = Math.max(entry.untilS, current?.untilS ?? 0);
    this.#deps.command({ kind: 'entry', entry: { ...entry, untilS } }, () => {
      const callback = this.#pendingWrites.get(key);
      this.#pendingWrites.delete(key);
      callback?.();
    });
  }

  /**
   * Whether the entry with our token is, or may soon be, in the cluster state. If so, other hosts
   * regard the period as used, and the job misses a run unless we start it or give the period back.
   */
  #isCommitted(lock: string, token: number): boolean {
    return this.#lastRunOf(lock)?.token === token || this.#pendingWrites.has(`${lock} ${token}`);
  }

  /**
   * Returns why this host shouldn't request or keep the lock for this period, or null if it may.
   * `token` is null unless this host holds the lock.
   */
  #whyCannotRun(
    lock: string,
    period: Period,
    token: number | null,
    previousAtS: number | undefined,
  ): Pick<LeaseNotHeldJson, 'reason' | 'cause' | 'isProvisional'> | null {
    const { clock, view, compareClock } = this.#deps;
    const wallClockMs = clock.wallClockMs(clock.nowMs());
    const toleranceMs = Math.max(CLOCK_TOLERANCE_MS_MIN, 1000 * period.lengthS);
    const last = this.#lastRunOf(lock);
    if (token !== null && this.#isCommitted(lock, token)) return null;
    if (
      last !== undefined &&
      (hasAlreadyRun(last.period, period, wallClockMs / 1000) ||
        isRescheduledRun(last, period, previousAtS))
    ) {
      const holder = this.#recentHolderOf(lock, last, GIVE_BACK_WITHIN_MS);
      if (holder !== null) {
        return { reason: `${holder} is starting the job with the lock ${lock}`, cause: 'deciding' };
      }
      const lastStartMs = 1000 * unixStartOf(last.period);
      // If the last run is in the future, most clocks must have been wrong when it started. We say
      // so, because "already run" would hide that the job is stuck.
      if (lastStartMs > wallClockMs + toleranceMs) {
        return {
          reason: `the last run of the job with the lock ${lock} was at ${formatTime(lastStartMs)}, which is in the future`,
          cause: 'clock-skew',
        };
      }
      // The holder may still give the period back, and until then our answer is *provisional*. If
      // the holder's program hangs before it starts the work, its agent gives up after the lease,
      // the time to notice its expiry (`lagMs`) and the time to stop the work (`stopMs`). We add a
      // second `leaseMs` for writing the entry and restoring the previous one.
      const { leaseMs, stopMs, lagMs } = view().timings;
      const isProvisional = this.#recentHolderOf(lock, last, 2 * leaseMs + stopMs + lagMs) !== null;
      return {
        reason: `the job with the lock ${lock} has already run in this period, which began at ${formatTime(lastStartMs)}`,
        cause: 'already-run',
        ...(isProvisional && { isProvisional }),
      };
    }
    // Refuse a new job if there is no room for its entry. Without an entry, the job could run twice
    // (R9).
    const hasRoom =
      last !== undefined ||
      hasRoomFor(view().entries('period'), entryFor(this.#newRun(lock, period, 0)));
    if (!hasRoom) {
      return {
        reason: `the cluster remembers ${NAMESPACES.period.countMax} periodic jobs at most. To make room: quorate locks forget NAME`,
      };
    }

    const startMs = 1000 * unixStartOf(period);
    // Refuse a future period, or a program could claim next month's and block the job until then.
    if (startMs > wallClockMs + CLOCK_TOLERANCE_MS_MIN) {
      return {
        reason: `this period only begins at ${formatTime(startMs)}, and the clock of ${view().name} says ${formatTime(wallClockMs)}`,
        cause: 'clock-skew',
      };
    }
    // Our own clock may be ahead too, so we compare it with those of other hosts.
    const differingClock = compareClock(toleranceMs);
    if (differingClock === null) return null;
    if (differingClock === 'unknown') {
      return {
        reason: `${view().name} is comparing its clock with the other hosts`,
        cause: 'deciding',
      };
    }
    const reason = `the clock of this host says ${formatTime(wallClockMs)}, and the clock of ${differingClock.name} says ${formatTime(wallClockMs + differingClock.aheadMs)}`;
    return { reason, cause: 'clock-skew' };
  }

  /**
   * Returns a reason if this job would take the cluster beyond `jobsMax` jobs.
   *
   * The voters drop expired entries without reading a clock: they treat the start of the newest
   * period as the current time (see `withEntry`). A program can influence that time, so an entry
   * counts until it has expired both by that time and by our clock. Writes in flight count too, or
   * a burst of requests would all get in.
   */
  #whyOverQuota(
    lock: string,
    period: Period,
    token: number | null,
    jobsMax: number,
  ): { reason: string } | null {
    const { clock, view } = this.#deps;
    const entries = view().entries('period');
    if (entries.length + this.#pendingWrites.size < jobsMax) return null;
    const nowS = clock.wallClockMs(clock.nowMs()) / 1000;
    const newestStartS = Math.max(period.startS, this.#newestSettledStartS());
    const unexpired = entries.filter(({ untilS }) => untilS > Math.min(nowS, newestStartS));
    if (unexpired.length + this.#pendingWrites.size < jobsMax) return null;
    if (unexpired.some(({ name, untilS }) => name === lock && untilS > nowS)) return null;
    if (token !== null && this.#isCommitted(lock, token)) return null;
    return {
      reason: `programs may register ${jobsMax} periodic jobs at most. To make room: quorate locks forget NAME`,
    };
  }

  /**
   * Returns the start of the newest *settled* period of any job. A period is settled if its lock is
   * free, so that it can't be given back. The result is cached, because hundreds of jobs may ask.
   */
  #newestSettledStartS(): number {
    const view = this.#deps.view();
    const version = view.clusterState?.version ?? 0;
    if (this.#newestSettledCache?.version !== version) {
      const settled = view
        .entries('period')
        .filter(({ name }) => view.holdersOf(name).holders.length === 0);
      this.#newestSettledCache = {
        version,
        sinceS: Math.max(...settled.map(({ sinceS }) => sinceS)),
      };
    }
    return this.#newestSettledCache.sinceS;
  }

  /**
   * Returns the host that still holds the lock with the token of `last`, if it got the lock less
   * than `withinMs` ago.
   */
  #recentHolderOf(lock: string, last: LastRun, withinMs: number): string | null {
    const nowMs = this.#deps.clock.nowMs();
    const { holders } = this.#deps.view().holdersOf(lock);
    const holder = holders.find(
      ({ token, since }) => token === last.token && since !== null && nowMs - since < withinMs,
    );
    return holder?.name ?? null;
  }

  #lastRunOf(lock: string): LastRun | undefined {
    return lastRunOf(this.#deps.view(), lock);
  }
}

/** Whether this period repeats the last run after a change of schedule (see `isSameRun`). */
function isRescheduledRun(last: LastRun, period: Period, previousAtS: number | undefined): boolean {
  if (previousAtS === undefined) return false;
  return isSameRun(
    { at: unixStartOf(last.period), next: last.nextAtS ?? 0 },
    { at: unixStartOf(period), previous: previousAtS },
  );
}

function expectedAtField(run: LastRun | undefined): { expectedAt?: string } {
  return run?.nextAtS === undefined ? {} : { expectedAt: rfc3339(1000 * run.nextAtS) };
}

function formatTime(unixMs: number): string {
  return Math.abs(unixMs) <= DATE_MS_MAX
    ? new Date(unixMs).toISOString().replace('.000', '')
    : `${unixMs / 1000} s`;
}
