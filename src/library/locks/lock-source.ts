// Defines `LockSource`, where a program's locks come from: the agent (agent-lock-source.ts), or an
// in-memory fake in `quorate/testing`. A source only obtains locks. The code that runs work under a
// lock is the same for both sources, so tests behave like production.
//
// A *tick* is the scheduled time of one run of a job. The cluster grants a job's lock once per
// tick. Each run also sets the job's *deadline*. If the next run hasn't started by then, the agents
// report the job as overdue.

import type { ApiError, ApiUnreachable } from '../../client/http-client.ts';
import type {
  Abortable,
  Lock,
  LockError,
  LockOptions,
  LocksSnapshot,
  LockWait,
  Unavailable,
} from '../cluster.ts';

export interface ObtainedLock extends Omit<Lock, 'lost'> {
  /**
   * Rejects if the callback is still running when another host could hold the lost lock. Only the
   * locks of `quorate/testing` have this.
   */
  readonly overrun?: Promise<never>;
  /** Aborts the signal if the lock was lost while the event loop was blocked. */
  checkLease(): void;
  /** Aborts the lock's signal. The lock stays held until `release` is called. */
  abort(reason: LockError): void;
  /**
   * Releases the lock. Call this once the work has stopped. `exitCode` is 0 if the work succeeded,
   * another number if it failed or was interrupted, and null if we don't know.
   */
  release(exitCode: number | null): void | Promise<void>;
}

export interface ObtainOptions extends Omit<LockOptions, 'signal' | 'onWait'> {
  /**
   * Whether to keep waiting in these two cases, as `hold` and scheduled runs do:
   *
   * - The host has reached its limit of leases.
   * - Another program was granted our tick, but may not have started the job yet.
   */
  readonly keepsWaiting: boolean;
  /**
   * How long the work may continue before its signal aborts, if the agent asks it to stop, for
   * example to move the lock. Default: 0.
   */
  readonly finishMs?: number;
  /** The job's next deadline in Unix milliseconds, or 0 if no run is expected after `tick`. */
  readonly nextByMs?: number;
  /** The ticks before and after `tick`, if it comes from a schedule. */
  readonly context?: AdjacentTicks;
  /**
   * Called with the reason why the request is waiting. `isBrief` means that the request will
   * probably be decided in a moment.
   */
  readonly onWait: (wait: LockWait, isBrief: boolean) => void;
  /** Called at most once per outage, when the agent is unreachable or can't grant locks. */
  readonly onTrouble: (error: ApiUnreachable | ApiError) => void;
}

export type ObtainResult =
  /** `lastRun` is the previous run of the lock's job, if it has one. */
  | {
      readonly kind: 'obtained';
      readonly lock: ObtainedLock;
      readonly lastRun: LastScheduledRun | null;
    }
  | UnavailableResult;

export interface UnavailableResult {
  readonly kind: 'unavailable';
  readonly reason: Unavailable;
}

export function unavailable(reason: Unavailable): UnavailableResult {
  return { kind: 'unavailable', reason };
}

export interface LockSource {
  /** Throws if this program could never hold a lock with these options. */
  check(options: Pick<ObtainOptions, 'overrun'>): void;
  /** Waits for the lock. With `ifAvailable` or `tick`, the result may be `unavailable`. */
  obtain(name: string, options: ObtainOptions, waitSignal: AbortSignal): Promise<ObtainResult>;
  /**
   * Waits until the job's last run is known, and returns it. Returns null if the job has never run,
   * or if the agent is gossip-only and so has no locks.
   */
  lastRun(
    name: string,
    waitSignal: AbortSignal,
    onTrouble: ObtainOptions['onTrouble'],
  ): Promise<LastScheduledRun | null>;
  /**
   * Postpones the job's deadline. `deadlineAfter` computes the new deadline from the last run, or
   * returns null to keep the old one.
   */
  postpone(name: string, deadlineAfter: (last: LastScheduledRun) => number | null): Promise<void>;
  /** Waits for the job's latest run to end, and returns whether its program or host failed. */
  wasInterrupted(name: string, waitSignal: AbortSignal): Promise<boolean>;
  /**
   * Claims the right to report a problem with `tick`, so that only one program in the cluster
   * reports it. If the claim succeeds, returns the last earlier tick that was reported, or minus
   * infinity if there is none. Otherwise returns a time that isn't before `tick`. Times are in Unix
   * milliseconds.
   */
  claimReport(
    name: string,
    problem: JobProblem,
    tick: Date,
    waitSignal: AbortSignal,
  ): Promise<number>;
  query(options?: Abortable): Promise<LocksSnapshot>;
}

/** The last run of a job, as the cluster remembers it. */
export interface LastScheduledRun {
  /** The run's tick, in Unix milliseconds. */
  readonly atMs: number;
  /**
   * The tick that was expected to follow this run, or 0 if there was none. The schedule may have
   * been edited since, so this needn't be a tick of the current schedule.
   */
  readonly nextMs: number;
}

/**
 * The ticks on either side of a given tick, in Unix milliseconds. They are minus or plus infinity
 * if the schedule has no such tick.
 */
export interface AdjacentTicks {
  readonly previousMs: number;
  readonly nextMs: number;
}

export type JobProblem = 'failed' | 'missed';

/**
 * Returns the name of the internal lock behind `claimReport`. Each program requests this lock for
 * the tick that had the problem. The lock is granted once per tick, so only one program reports it.
 */
export function nameOfReportLock(name: string, problem: JobProblem): string {
  return `:${problem}:${name}`;
}
