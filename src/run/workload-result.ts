// The ways in which a supervised command or service can end, and their exit codes.

import { constants } from 'node:os';
import type { ChildEnd } from './child-group.ts';
import type { Instant } from './deadline.ts';

export type RunResult =
  /** The command has ended. `killed` names the processes that it left behind, if we stopped any. */
  | { readonly kind: 'ended'; readonly end: ChildEnd; readonly killed?: readonly string[] }
  /** We stopped the work: its lease ended, its health check failed, or our caller asked us to. */
  | {
      readonly kind: 'stopped';
      readonly cause: 'lease' | 'check' | 'planned';
      readonly reason: string;
    }
  | { readonly kind: 'not-started'; readonly reason: string }
  /**
   * We stopped waiting: the job has already run in this period, or `--if-free` found the lock
   * unavailable.
   */
  | { readonly kind: 'taken' }
  /** A signal told us to exit before the command was started or restarted. */
  | { readonly kind: 'interrupted'; readonly signal: NodeJS.Signals };

export type Stopped = Extract<RunResult, { kind: 'stopped' }>;

/** What has happened to the work so far. The runner fills this in for `finalResult`. */
export interface WorkEndState {
  /** How and when the command's main process ended. Its other processes may still be running. */
  exit: { readonly end: ChildEnd; readonly at: Instant } | null;
  /**
   * Why we stopped the command, or null if we didn't. Also null if the command had already
   * succeeded, or exited at the user's request.
   */
  stopped: Stopped | null;
  /**
   * Whether the user sent TERM or INT, in which case a lost lease must not restart the command. HUP
   * doesn't count, because it often means "reload".
   */
  wasAskedToExit: boolean;
  /** The names of the processes that outlived the command, if we had to stop them. */
  leftovers: readonly string[] | null;
}

/**
 * Returns the work's result. Call this once the command has exited and all its processes are gone.
 */
export function finalResult(
  end: ChildEnd,
  { stopped, wasAskedToExit, leftovers }: WorkEndState,
): RunResult {
  if (stopped !== null && !wasAskedToExit) return stopped;
  return { kind: 'ended', end, ...(leftovers && { killed: leftovers }) };
}

/**
 * Returns the command's exit code. If the command succeeded but we had to stop processes that it
 * left behind, the work didn't finish, so we return 137 (SIGKILL).
 */
export function exitCodeOfWork({ end, killed }: Extract<RunResult, { kind: 'ended' }>): number {
  return exitCodeOfEnd(end) || (killed ? 128 + constants.signals.SIGKILL : 0);
}

/** The exit code that a shell would report. */
export function exitCodeOfEnd(end: ChildEnd): number {
  return end.kind === 'exit' ? end.code : 128 + constants.signals[end.signal];
}
