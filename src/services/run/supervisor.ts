// Supervises the command of `run`: starts it when there is a lease, and stops it when the lease ends. The deadline uses timers of this
// process, so no agent is needed. It implements R4: TERM at the deadline at the latest, KILL to all processes 100 ms before the end of
// T_stop. `onResult` is called when all processes are dead.

import { constants } from 'node:os';
import { type Clocks, Deadline, elapsedMs, type Moment, momentOf } from '../../client/deadline.ts';
import type { ChildEnd, ChildGroup, ChildHooks } from './group.ts';

/** The relevant part of an answer from the agent. */
export interface GrantedLease {
  readonly remainingMs: number;
  readonly stopMs: number;
  readonly node: string;
  readonly sessionNumber: number;
  readonly token: number | null;
  /** For locks: the number of the slot. */
  readonly slot?: number;
  /** Why the command has to end. The lease is still renewed while it does. */
  readonly mustEnd?: string;
}

export type RunResult =
  | { readonly kind: 'ended'; readonly end: ChildEnd }
  | {
      readonly kind: 'stopped';
      readonly cause: 'lease' | 'check' | 'operator';
      readonly reason: string;
    }
  | { readonly kind: 'not-started'; readonly reason: string }
  /** Another host has the lock, and `--if-free` does not wait. */
  | { readonly kind: 'taken' }
  /** A signal arrived before the command was started. */
  | { readonly kind: 'interrupted'; readonly signal: NodeJS.Signals };

export interface SupervisorDependencies {
  readonly clocks: Clocks;
  /** A timer that never fires early by `hrMs`. Returns a function that cancels it. */
  readonly after: (ms: number, callback: () => void) => () => void;
  readonly start: (held: GrantedLease, hooks: ChildHooks) => ChildGroup;
  /** The time from TERM to KILL, if the lease allows it. Null: ENDING_MS. */
  readonly graceMs: number | null;
  /** The part of T_stop that is reserved for killing the processes (R4). */
  readonly killReserveMs?: number;
  /** This host is reset if a process survives (reset.ts). Then half of T_stop is reserved. */
  readonly orReboot?: boolean;
  /** How often the clock that includes suspend is checked, because timers stop while the machine is suspended. */
  readonly pollIntervalMs?: number;
  /** Tells whether the command has received this signal as well. */
  readonly probeSignal: (name: NodeJS.Signals, onResult: (isSentToAll: boolean) => void) => void;
  /** A killed process still exists: it belongs to another user, or waits for a broken disk. */
  readonly onStuck: () => void;
  readonly onResult: (result: RunResult) => void;
}

/** Signals that ask a program to end. */
export const ENDING: ReadonlySet<NodeJS.Signals> = new Set([
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGQUIT',
]);

type Phase = 'waiting' | 'running' | 'stopping' | 'over';

/** The time from TERM to KILL during a planned stop. The agent renews the lease for this time. */
export const ENDING_MS = 10_000;
const KILL_RESERVE_MS = 100;
const POLL_INTERVAL_MS = 50;
/** A check that is this late means that the process was stopped or suspended. Then the message does not blame the agent. */
const STOOD_STILL_MS = 1000;
const REAP_EVERY_MS = 5;
/** After the command has ended, remaining processes such as a logger have this time to end. */
const LINGER_MS = 500;
/** The number of checks after a KILL until `onStuck` is called. They take more than a second. */
const STUCK_AFTER = 120;

export class Supervisor {
  readonly #deps: SupervisorDependencies;
  readonly #deadline: Deadline;
  #phase: Phase = 'waiting';
  #held: GrantedLease | null = null;
  #group: ChildGroup | null = null;
  #end: ChildEnd | null = null;
  #endedAt: Moment | null = null;
  #stopped: Extract<RunResult, { kind: 'stopped' }> | null = null;
  /**
   * The user has sent TERM or INT, so the command is not restarted after a lost lease. HUP does not count, because it often means "reload".
   */
  #isToEnd = false;
  /** Why the last renewal had no answer. */
  #silence: string | null = null;
  #stoppedAt: Moment | null = null;
  /** When the lease was lost. T_stop counts from then. */
  #lostAt: Moment | null = null;
  #polledAt: Moment | null = null;
  #reapCount = 0;
  #cancelTimer: () => void = () => {};

  constructor(deps: SupervisorDependencies) {
    this.#deps = deps;
    this.#deadline = new Deadline(deps.clocks);
  }

  get #killReserveMs(): number {
    if (this.#deps.orReboot) return (this.#held?.stopMs ?? 0) / 2;
    return this.#deps.killReserveMs ?? KILL_RESERVE_MS;
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** `sentAt`: taken before the request was sent. */
  held(line: GrantedLease, sentAt: Moment): void {
    if (this.#phase === 'over' || this.#lostAt !== null) return;
    if (this.#held !== null && !isSameLease(this.#held, line)) {
      this.lost('its lease is over, and another one has begun');
      return;
    }
    this.#silence = null;
    this.#deadline.extend(sentAt, line.remainingMs);
    if (this.#phase === 'waiting') this.#start(line);
    if (line.mustEnd !== undefined)
      this.#stop({ kind: 'stopped', cause: 'lease', reason: line.mustEnd });
    this.#poll();
  }

  /** The agent did not answer. The command continues until the deadline. */
  unanswered(reason: string): void {
    this.#silence = reason;
  }

  /** Also call this while the command is being stopped for another reason, because it has less time then. */
  lost(reason: string): void {
    if (this.#phase !== 'running' && this.#phase !== 'stopping') return;
    this.#lostAt ??= momentOf(this.#deps.clocks);
    this.#stop({ kind: 'stopped', cause: 'lease', reason });
  }

  #stop(why: Extract<RunResult, { kind: 'stopped' }>): void {
    if (this.#phase !== 'running') return;
    this.#phase = 'stopping';
    this.#stopped = why;
    this.#stoppedAt = momentOf(this.#deps.clocks);
    this.#group?.signal('SIGTERM');
    // A stopped process only handles TERM after CONT.
    this.#group?.signal('SIGCONT');
    this.#poll();
  }

  /** Another host has the lock, and `--if-free` does not wait. */
  leaveIt(): void {
    if (this.#phase === 'waiting') this.#finish({ kind: 'taken' });
  }

  /** Stops the command while the lease continues. */
  end(reason: string): void {
    const why = { kind: 'stopped', cause: 'operator', reason } as const;
    if (this.#phase === 'waiting') this.#finish(why);
    else this.#stop(why);
  }

  /** Handles a signal from outside. It is forwarded to the command. */
  signalled(name: NodeJS.Signals): void {
    if (name === 'SIGTERM' || name === 'SIGINT') this.#isToEnd = true;
    if (this.#phase === 'waiting') this.#finish({ kind: 'interrupted', signal: name });
    else {
      this.#deps.probeSignal(name, (isSentToAll) => {
        if (!isSentToAll) this.#group?.signal(name);
      });
    }
  }

  #start(line: GrantedLease): void {
    if (this.#deadline.leftMs <= 0) return;
    this.#phase = 'running';
    this.#held = line;
    const killInMs = (): number => this.#deadline.leftMs + line.stopMs - this.#killReserveMs;
    const leaseMs = (): number => this.#deadline.leftMs;
    const takeoverInMs = (): number => this.#deadline.leftMs + line.stopMs;
    const onEnd = (end: ChildEnd): void => {
      this.#end = end;
      this.#endedAt = momentOf(this.#deps.clocks);
      this.#poll();
    };
    const onFailure = (reason: string): void => this.#finish({ kind: 'not-started', reason });
    const onUnguarded = (reason: string): void => this.lost(reason);
    const onUnhealthy = (reason: string): void =>
      this.#stop({ kind: 'stopped', cause: 'check', reason });
    try {
      this.#group = this.#deps.start(line, {
        killInMs,
        leaseMs,
        takeoverInMs,
        onEnd,
        onFailure,
        onUnguarded,
        onUnhealthy,
      });
    } catch (thrown) {
      // `spawn` reports some errors by an exception, and others by an event.
      onFailure(thrown instanceof Error ? thrown.message : String(thrown));
    }
  }

  readonly #poll = (): void => {
    this.#cancelTimer();
    if (this.#phase === 'waiting' || this.#phase === 'over') return;
    if (this.#end !== null && this.#group?.isGone() === true) {
      this.#finish(
        this.#stopped === null || this.#isToEnd ? { kind: 'ended', end: this.#end } : this.#stopped,
      );
      return;
    }
    this.#group?.prolong();
    if (this.#phase === 'running') {
      const leftMs = this.#deadline.leftMs;
      const unseenMs = this.#polledAt === null ? 0 : elapsedMs(this.#polledAt, this.#deps.clocks);
      this.#polledAt = momentOf(this.#deps.clocks);
      if (this.#endedAt !== null) {
        // Kill the processes that the command has left behind.
        if (leftMs <= 0 || elapsedMs(this.#endedAt, this.#deps.clocks) >= LINGER_MS)
          this.#group?.signal('SIGKILL');
        this.#armReaping();
      } else if (leftMs <= 0) this.lost(this.#silence ?? outdated(unseenMs));
      else this.#arm(Math.min(leftMs, this.#deps.pollIntervalMs ?? POLL_INTERVAL_MS));
      return;
    }
    const leftMs = this.#untilKillMs();
    if (leftMs > 0) {
      this.#arm(Math.min(leftMs, this.#end === null ? POLL_INTERVAL_MS : REAP_EVERY_MS));
      return;
    }
    this.#group?.signal('SIGKILL');
    this.#armReaping();
  };

  // Check less and less often for processes that cannot be killed, for example because of a broken disk.
  #armReaping(): void {
    this.#reapCount += 1;
    if (this.#reapCount === STUCK_AFTER) this.#deps.onStuck();
    this.#arm(Math.min(POLL_INTERVAL_MS, REAP_EVERY_MS * Math.ceil(this.#reapCount / 20)));
  }

  #untilKillMs(): number {
    const stopMs = (this.#held?.stopMs ?? 0) - this.#killReserveMs;
    const graceMs = (this.#deps.graceMs ?? ENDING_MS) - this.#sinceMs(this.#stoppedAt);
    const afterLossMs = this.#lostAt === null ? graceMs : stopMs - this.#sinceMs(this.#lostAt);
    return Math.min(graceMs, afterLossMs, this.#deadline.leftMs + stopMs);
  }

  #sinceMs(moment: Moment | null): number {
    return moment === null ? 0 : elapsedMs(moment, this.#deps.clocks);
  }

  #arm(ms: number): void {
    this.#cancelTimer = this.#deps.after(Math.max(1, ms), this.#poll);
  }

  #finish(result: RunResult): void {
    if (this.#phase === 'over') return;
    this.#phase = 'over';
    this.#cancelTimer();
    this.#group?.release();
    this.#deps.onResult(result);
  }
}

function outdated(unseenMs: number): string {
  if (unseenMs < STOOD_STILL_MS) return 'the agent did not renew the lease in time';
  return `its supervisor process was paused for ${Math.round(unseenMs)} ms: it or the machine was stopped, or had no CPU time`;
}

/** The command must not continue under a lease of another session, or with another token. */
function isSameLease(one: GrantedLease, other: GrantedLease): boolean {
  return one.sessionNumber === other.sessionNumber && one.token === other.token;
}

/** Returns the exit code that a shell would return. */
export function exitCodeOfEnd(end: ChildEnd): number {
  return end.kind === 'exit' ? end.code : 128 + constants.signals[end.signal];
}
