// Defines `LockSource`, which is where a program's locks come from: the agent
// (agent-lock-source.ts), or memory in `quorate/testing`. A source only obtains locks. The code
// that runs the program's work under them is the same for both sources, so that tests get the same
// behavior as production.
//
// A *tick* is the scheduled time of one run of a job. The cluster grants a job's lock once per
// tick. Each run also sets the job's *deadline*, by which the next run has to start. If none does,
// the agents report the job as overdue.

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

/** A lock that `LockSource` has obtained. */
export interface ObtainedLock extends Omit<Lock, 'lost'> {
  /**
   * Rejects if the callback keeps running for so long after a loss that another host may hold the
   * lock. Only the locks of `quorate/testing` have this.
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
   * True for `hold` and `schedule`, which wait rather than fail when the host has reached its limit
   * of leases. A schedule also keeps waiting while another program has been granted its tick, but
   * may not have started the job.
   */
  readonly keepsWaiting: boolean;
  /** How long the work may continue in a planned stop before its signal aborts. Default: 0. */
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
  /** Called once per outage, if the agent doesn't answer or can't accept the request. */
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
  /** Waits for the lock. With `ifAvailable` or `tick`, it may return why it is unavailable. */
  obtain(name: string, options: ObtainOptions, waitSignal: AbortSignal): Promise<ObtainResult>;
  /** Returns the job's last run, or null if it has never run. Waits until that is known. */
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
   * Claims the right to report a problem with `tick`, so that only one program in the cluster does.
   * Returns the last tick that was already reported, in Unix milliseconds, or minus infinity if
   * there is none. The claim has succeeded only if that time is before `tick`.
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
   * When the program that ran the job expected the next run, or 0 if it expected none. If the
   * schedule has been edited since, this may not be a tick of the current schedule.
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
 * Returns the name of the internal lock behind `claimReport`. A program claims a report by
 * requesting this lock with the affected tick, which is granted only once.
 */
export function reportLockName(name: string, problem: JobProblem): string {
  return `:${problem}:${name}`;
}
