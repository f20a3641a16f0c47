// When the processes of a workload get KILL, and what its result is. These functions only decide,
// and workload-supervisor.ts carries it out.

import { constants } from 'node:os';
import type { Instant } from './deadline.ts';
import type { ChildEnd } from './group.ts';
import { TICK_MS } from './lease-holder.ts';

/** How often we check whether the remaining processes have gone. */
const REAP_EVERY_MS = 5;
/** After this many checks, the interval grows by another `REAP_EVERY_MS`. */
const REAPS_PER_BACKOFF_STEP = 20;
/** When the command fails, processes it leaves behind, such as a logger, get this long to end. */
const LINGER_MS = 500;

export type RunResult =
  /** `killed` names the processes that the command left behind, if we had to stop them. */
  | { readonly kind: 'ended'; readonly end: ChildEnd; readonly killed?: readonly string[] }
  | {
      readonly kind: 'stopped';
      readonly cause: 'lease' | 'check' | 'planned';
      readonly reason: string;
    }
  | { readonly kind: 'not-started'; readonly reason: string }
  /** Another host holds the lock, and the caller doesn't want to wait (`--if-free`). */
  | { readonly kind: 'taken' }
  /** A signal arrived before the command was started. */
  | { readonly kind: 'interrupted'; readonly signal: NodeJS.Signals };

export type Stopped = Extract<RunResult, { kind: 'stopped' }>;

/** What has happened to the work so far. Its result follows from this alone. */
export interface Ending {
  /** How and when the command's main process ended. Others may still be running. */
  exit: { readonly end: ChildEnd; readonly at: Instant } | null;
  /** Why we stopped the command, unless it had already ended well. */
  stopped: Stopped | null;
  /**
   * Whether the user sent TERM or INT, in which case a lost lease must not restart the command. HUP
   * doesn't count, because it often means "reload".
   */
  wasAskedToExit: boolean;
  /** The names of the processes that outlived the command, if we had to stop them. */
  leftovers: readonly string[] | null;
}

/** Whether the command has succeeded, or has exited because the user asked it to. */
export function hasEndedWell({ exit, wasAskedToExit }: Ending): boolean {
  return exit !== null && (wasAskedToExit || exitCodeOfEnd(exit.end) === 0);
}

/** Only valid once the command has exited with `end`, and all of its processes are gone. */
export function finalResult(
  end: ChildEnd,
  { stopped, wasAskedToExit, leftovers }: Ending,
): RunResult {
  if (stopped !== null && !wasAskedToExit) return stopped;
  return { kind: 'ended', end, ...(leftovers && { killed: leftovers }) };
}

export type NextStep = { readonly kind: 'wait'; readonly ms: number } | { readonly kind: 'kill' };

interface Leftovers {
  /** False if they are only daemons that do no work of their own. */
  readonly isWork: boolean;
  /** Null if the command has failed, since the next host is then in a hurry. */
  readonly graceMs: number | null;
  readonly sinceExitMs: number;
  readonly leaseLeftMs: number;
}

/** The command has exited by itself, but left processes behind. They may finish under the lease. */
export function planLeftovers({ isWork, graceMs, sinceExitMs, leaseLeftMs }: Leftovers): NextStep {
  const mayGoOn = isWork && leaseLeftMs > 0 && sinceExitMs < (graceMs ?? LINGER_MS);
  if (!mayGoOn) return { kind: 'kill' };
  // Most are gone within milliseconds, so we check often at first.
  return {
    kind: 'wait',
    ms: Math.min(leaseLeftMs, sinceExitMs < LINGER_MS ? REAP_EVERY_MS : TICK_MS),
  };
}

interface Stop {
  readonly graceLeftMs: number;
  /** The time until KILL has to be sent for the work to be dead within T_stop. */
  readonly safeLeftMs: number;
  readonly hasExited: boolean;
}

/** R4: work that we have told to stop gets its grace, but never longer than the lease allows. */
export function planStop({ graceLeftMs, safeLeftMs, hasExited }: Stop): NextStep {
  const leftMs = Math.min(graceLeftMs, safeLeftMs);
  if (leftMs > 0) {
    return { kind: 'wait', ms: Math.min(leftMs, hasExited ? REAP_EVERY_MS : TICK_MS) };
  }
  return { kind: 'kill' };
}

/** Backs off gradually, because a process that is blocked on a broken disk may never die. */
export function waitAfterKillMs(killCount: number): number {
  return Math.min(TICK_MS, REAP_EVERY_MS * Math.ceil(killCount / REAPS_PER_BACKOFF_STEP));
}

/** A command has not succeeded if we had to stop the rest of its work. */
export function exitCodeOfWork({ end, killed }: Extract<RunResult, { kind: 'ended' }>): number {
  return exitCodeOfEnd(end) || (killed ? 128 + constants.signals.SIGKILL : 0);
}

/** The exit code that a shell would report. */
function exitCodeOfEnd(end: ChildEnd): number {
  return end.kind === 'exit' ? end.code : 128 + constants.signals[end.signal];
}
