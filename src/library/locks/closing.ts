// Implements `cluster.close()` for locks: it cancels waiting requests, tells running work to stop,
// and waits for that work to end. It has two phases:
//
// 1. Stop the scheduled jobs, and give running ones time to finish.
// 2. Stop everything else, and refuse all requests.
//
// Jobs go first because a running job may need another lock to finish. If we refused that lock, the
// job would fail halfway, and nobody would repeat it.

import { setMaxListeners } from 'node:events';
import { GRACE_MS } from '../../api-types.ts';
import { clearTimeout, setTimeout, waitAtMost } from '../../base/real-timers.ts';
import { describeWait } from '../../base/running-work.ts';
import { anySignal } from '../../client/any-signal.ts';
import { undisturbedMsOf } from '../../run/lease-holder.ts';
import { LockError } from '../cluster.ts';

/**
 * After this long, `close` prints what it is waiting for. Most work has ended by then, so an
 * ordinary `close` prints nothing.
 */
const EXPLAIN_CLOSE_AFTER_MS = 3000;

type Phase =
  | 'open'
  /** No job may start, but the running ones can still get other locks. */
  | 'finishing-jobs'
  | 'closed';

/**
 * Work that `close` waits for: a request, one run of a job, or a whole schedule. `name` is the
 * lock's name, and `graceMs` is the time that the work gets to end once it is told to stop.
 */
interface PendingWork {
  readonly name: string;
  readonly graceMs?: number | undefined;
}

/**
 * What `register` returns. There are two signals because the caller's own signal normally cancels
 * only the wait, and not work that has started.
 */
export interface Registration {
  /** Aborts when the caller or `close` no longer wants to wait for the lock. */
  readonly cancelWait: AbortSignal;
  /** Aborts when `close` wants the work under the lock to stop. */
  readonly stopWork: AbortSignal;
  /** Call this once the lock is released, or the wait for it has failed. */
  readonly end: () => void;
}

/** Tracks all requests and jobs of one `Cluster`, so that `close` can stop them and wait. */
export class Closing {
  #phase: Phase = 'open';
  readonly #stopJobs = new AbortController();
  readonly #stopAll = new AbortController();
  /** The work that `close` waits for, keyed by a promise that resolves when the work ends. */
  readonly #pending = new Map<Promise<void>, PendingWork>();
  #runningJobCount = 0;

  constructor() {
    // Every request listens to these signals, and Node would warn of a leak at the eleventh.
    setMaxListeners(0, this.#stopJobs.signal, this.#stopAll.signal);
  }

  /** Aborts as soon as `close` is called, which tells the jobs to stop. */
  get stopJobs(): AbortSignal {
    return this.#stopJobs.signal;
  }

  /** Throws once `close` has reached its second phase, in which it refuses all requests. */
  throwIfClosed(): void {
    this.#stopAll.signal.throwIfAborted();
  }

  /**
   * Registers a request. `close` will cancel it, and wait until `end` is called. `signal` is the
   * program's own signal for this request.
   */
  register(
    kind: 'job' | 'request',
    pending: PendingWork,
    signal: AbortSignal | undefined,
  ): Registration {
    const stopWork = kind === 'job' ? this.#stopJobs.signal : this.#stopAll.signal;
    const { signal: cancelWait, unlink } = anySignal(stopWork, signal);
    const untrack = this.track(pending);
    const end = (): void => {
      unlink();
      untrack();
    };
    return { cancelWait, stopWork, end };
  }

  /** Makes `close` wait until the returned function has been called. */
  track({ name, graceMs }: PendingWork): () => void {
    let resolve = (): void => {};
    const ended = new Promise<void>((resolveEnded) => {
      resolve = resolveEnded;
    });
    this.#pending.set(ended, { name, graceMs });
    return () => {
      this.#pending.delete(ended);
      resolve();
    };
  }

  /** Runs a job's callback. `close` delays its second phase for the job, up to a timeout. */
  async runJob<T>(pending: PendingWork, job: () => T | PromiseLike<T>): Promise<T> {
    const untrack = this.track(pending);
    this.#runningJobCount += 1;
    try {
      return await job();
    } finally {
      this.#runningJobCount -= 1;
      this.#startSecondPhaseIfJobsEnded();
      untrack();
    }
  }

  /**
   * Stops the jobs and then all other work, and waits for both. Each wait has a timeout, because a
   * callback that awaits `close` would otherwise wait for itself forever.
   */
  async close(): Promise<void> {
    if (this.#phase === 'open') this.#startFirstPhase();
    this.#startSecondPhaseIfJobsEnded();

    const jobsTimeoutMs = this.#runningJobCount === 0 ? 0 : undisturbedMsOf(this.#longestGraceMs);
    const leftAfterExplainingMs = jobsTimeoutMs + this.#longestGraceMs - EXPLAIN_CLOSE_AFTER_MS;
    const explainTimer = setTimeout(
      () => this.#explainWait(leftAfterExplainingMs),
      EXPLAIN_CLOSE_AFTER_MS,
    );
    if (this.#phase === 'finishing-jobs') {
      await waitAtMost(jobsTimeoutMs, untilAborted(this.#stopAll.signal));
      this.#startSecondPhase();
    }
    await waitAtMost(this.#longestGraceMs, Promise.all(this.#pending.keys()));
    clearTimeout(explainTimer);
    this.#warnOfUnfinishedWork();
  }

  #startFirstPhase(): void {
    this.#phase = 'finishing-jobs';
    const hint = 'await your requests before you close it';
    this.#stopJobs.abort(new LockError('closed', 'the cluster object was closed', hint));
  }

  #startSecondPhaseIfJobsEnded(): void {
    if (this.#phase === 'finishing-jobs' && this.#runningJobCount === 0) this.#startSecondPhase();
  }

  #startSecondPhase(): void {
    this.#phase = 'closed';
    this.#stopAll.abort(this.#stopJobs.signal.reason);
  }

  /** The longest grace period of any pending work, but at least the default. */
  get #longestGraceMs(): number {
    return [...this.#pending.values()].reduce<number>(
      (max, { graceMs = 0 }) => Math.max(max, graceMs),
      GRACE_MS.default,
    );
  }

  #explainWait(endsWithinMs: number): void {
    const work = [...this.#pending.values()].map(({ name }) => ({ name, endsWithinMs }));
    process.emitWarning(`close() is ${describeWait(work)}`, { code: 'QUORATE_WAITS' });
  }

  #warnOfUnfinishedWork(): void {
    for (const name of new Set([...this.#pending.values()].map(({ name }) => name))) {
      process.emitWarning(`close() has stopped waiting for the work under the lock ${name}`, {
        code: 'QUORATE_WAITS',
        detail: 'the lock is kept until its callback returns, it is released, or the process exits',
      });
    }
  }
}

function untilAborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener('abort', resolve));
}
