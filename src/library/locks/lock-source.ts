// Where a program's locks come from: the agent (agent-lock-source.ts), or memory in
// `quorate/testing`. A source only obtains locks. Everything that a program can observe about its
// callback happens above it, so tests get the same behavior as production.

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
   * Only in `quorate/testing`: rejects if the callback runs on for so long after a loss that
   * another host may hold the lock.
   */
  readonly overrun?: Promise<never>;
  /** Aborts the signal if the lock was lost while the event loop was blocked. */
  checkLease(): void;
  /** Aborts the holder's signal. The lock stays held until the callback returns. */
  abort(reason: LockError): void;
  /** Releases the lock once the work has stopped. `exitCode` is the result, or null if unknown. */
  giveBack(exitCode: number | null): void | Promise<void>;
}

export interface ObtainOptions extends Omit<LockOptions, 'signal' | 'onWait'> {
  /** True for `hold` and `schedule`, which wait rather than fail at the host's lease limit. */
  readonly keepsWaiting: boolean;
  /** How long a planned stop waits before it aborts the signal. Default: 0. */
  readonly finishMs?: number;
  /** With `tick`: by when the next run has to start. */
  readonly nextByMs?: number;
  /** With a `tick` that comes from a schedule. */
  readonly context?: TickContext;
  /** `isBrief` means that the request will probably be decided in a moment. */
  readonly onWait: (wait: LockWait, isBrief: boolean) => void;
  /** Called once if the agent stays silent for a while, or can't accept the request. */
  readonly onTrouble: (error: ApiUnreachable | ApiError) => void;
}

export type ObtainResult =
  /** `lastRun` is the previous run of the lock's job, if it has one. */
  | { readonly kind: 'obtained'; readonly lock: ObtainedLock; readonly lastRun: LastTick | null }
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
  /** The last tick for which the job ran, or null if it never has. Waits until that is known. */
  lastTick(
    name: string,
    waitSignal: AbortSignal,
    onTrouble: ObtainOptions['onTrouble'],
  ): Promise<LastTick | null>;
  /** Postpones the deadline that the job's last run has set, unless `deadlineAfter` returns null. */
  postpone(name: string, deadlineAfter: (last: LastTick) => number | null): Promise<void>;
  /** Waits for the job's latest run to end, and says whether its program or host failed. */
  wasInterrupted(name: string, waitSignal: AbortSignal): Promise<boolean>;
  /**
   * Claims the right to report a problem, so that only one program in the cluster does. Returns the
   * last tick already reported, in milliseconds. Stay silent unless that is before `tick`.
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
export interface LastTick {
  readonly atMs: number;
  /**
   * When its program expected the next run, or 0 for never. If the schedule has been edited since,
   * this may not be one of our ticks.
   */
  readonly nextMs: number;
}

/** A tick's place on its schedule. A time that doesn't exist is infinite. */
export interface TickContext {
  readonly previousMs: number;
  readonly nextMs: number;
}

export type JobProblem = 'failed' | 'missed';

/** The name of the lock that deduplicates reports about a job. Its ticks are the reported times. */
export function reportLockName(name: string, problem: JobProblem): string {
  return `:${problem}:${name}`;
}
