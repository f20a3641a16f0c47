// Starts a command when its lease is granted, and makes sure it is dead before another host may
// start it (R4 in quorum/RULES.md). `quorate run` and each service use one `WorkloadRunner` at
// a time.
//
// The *holder* (lease-holder.ts) decides when the lease begins and ends. The holder runs on this
// process's timers, so an agent that has crashed or hung can't keep the command running.
//
// The command gets TERM at the lease's deadline, at the latest. The next host waits another T_stop,
// the time allowed for stopping. Before T_stop is up, we send KILL to all remaining processes. We
// call `onResult` only when they are gone, because the caller then releases the lock. In a *planned
// stop*, such as a move of the lock, we keep the lease while the command shuts down. The command
// then gets a *grace period* between TERM and KILL.
//
// The *work* is the command and its *leftovers*, the processes that outlive its main process. For
// example, a backup script may exit before its upload is done. So we keep the lease, and give
// leftovers the command's grace period. If the command has failed, they only get half a second,
// because the next host is waiting to take over.
//
// This process can hang too. So the `ChildGroup`, which controls the work's processes, passes each
// deadline on to a *guard*, which kills the work if we don't. The guard is a separate process
// (deadline-guard.ts) or, for a service, a systemd unit (services/systemd/lease-unit.ts).

import type { ChildGroup, WorkloadContext } from './child-group.ts';
import { type Clocks, DEADLINE_STEP_MS, type Instant, instantOf, msSince } from './deadline.ts';
import {
  type HolderEffect,
  type HolderInput,
  LeaseHolder,
  type LinkEffect,
  TICK_MS,
  undisturbedMsOf,
} from './lease-holder.ts';
import {
  exitCodeOfEnd,
  finalResult,
  type RunResult,
  type Stopped,
  type WorkEndState,
} from './workload-result.ts';

/** The part of the agent's grant that we need. */
export interface GrantedLease {
  readonly remainingMs: number;
  readonly stopMs: number;
  readonly node: string;
  readonly sessionNumber: number;
  readonly token: number | null;
  /** A lock that allows several holders has a slot for each. This is the slot that we hold. */
  readonly slot?: number;
}

export interface RunnerDependencies {
  /**
   * The kind of work. In a planned stop, a job gets time to finish before we signal it. A service
   * is meant to keep running, so its exit is never a success.
   */
  readonly kind: 'command' | 'job' | 'service';
  readonly clocks: Clocks;
  /** Sets a timer that never fires early by `clocks.hrMs`. Returns a function that cancels it. */
  readonly after: (ms: number, callback: () => void) => () => void;
  readonly start: (lease: GrantedLease, context: WorkloadContext) => ChildGroup;
  /** How long the work may take to shut down, if the lease lasts. Null means `DEFAULT_GRACE_MS`. */
  readonly graceMs: number | null;
  /** How long before the end of T_stop we send KILL, since processes take time to die (R4). */
  readonly killReserveMs?: number;
  /**
   * Whether the host reboots if a process survives (services/systemd/reset.ts). If so, we send KILL
   * halfway through T_stop, so that processes have time to die before the reboot is due.
   */
  readonly orReboot?: boolean;
  /** How often to check the deadline. Default: `TICK_MS`. */
  readonly pollIntervalMs?: number;
  /** Finds out whether a signal that we received was sent to the command too. */
  readonly wasSentToAll: (name: NodeJS.Signals, onResult: (isSentToAll: boolean) => void) => void;
  /** Called if a process survives KILL: it belongs to another user, or is blocked on a disk. */
  readonly onStuck: () => void;
  /** Called when we kill work that didn't finish in time after the agent asked it to stop. */
  readonly onKill?: () => void;
  readonly onResult: (result: RunResult) => void;
}

/** Signals that ask a program to end. */
export const TERMINATION_SIGNALS: ReadonlySet<NodeJS.Signals> = new Set([
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGQUIT',
]);

/**
 * How far the work has progressed. There is no phase for KILL: we send it in `stopping`, or to
 * leftovers in `running`. So if the lease is lost while we are killing leftovers, the phase may
 * still move on to `stopping`, which can change the result.
 */
type Phase =
  /** The lease hasn't been granted yet. */
  | 'waiting'
  /** The work has started, and we haven't begun to stop it. Its main process may have exited. */
  | 'running'
  /** We have told the work to stop, and will send KILL when its time is up. */
  | 'stopping'
  /** All processes are gone, or none was started, and we have reported the result. */
  | 'over';

/** The default grace period for a planned stop or for leftovers. We renew the lease meanwhile. */
const DEFAULT_GRACE_MS = 10_000;
const DEFAULT_KILL_RESERVE_MS = 100;
/** How often we check whether the remaining processes have gone. */
const EXIT_CHECK_INTERVAL_MS = 5;
/** The delay between KILLs grows by `EXIT_CHECK_INTERVAL_MS` each time we have sent this many. */
const KILLS_PER_BACKOFF_STEP = 20;
/** How long the leftovers of a failed command, such as a logger, may keep running. */
const LINGER_MS = 500;
/** We call `onStuck` after sending KILL this many times, which takes about two seconds. */
const STUCK_AFTER_KILLS = 120;

export class WorkloadRunner {
  readonly #deps: RunnerDependencies;
  readonly #holder = new LeaseHolder('command');
  #sendToAgent: (effect: LinkEffect) => void = () => {};
  #phase: Phase = 'waiting';
  #group: ChildGroup | null = null;
  readonly #ending: WorkEndState = {
    exit: null,
    stopped: null,
    wasAskedToExit: false,
    leftovers: null,
  };
  /** When the grace period began: when the agent first asked for a stop, or when we began one. */
  #graceBeganAt: Instant | null = null;
  /** How many times we have sent KILL. We repeat it, because processes can fork meanwhile. */
  #killCount = 0;
  #cancelTimer: () => void = () => {};

  constructor(deps: RunnerDependencies) {
    this.#deps = deps;
  }

  get #killReserveMs(): number {
    if (this.#deps.orReboot) return this.#holder.stopMs / 2;
    return this.#deps.killReserveMs ?? DEFAULT_KILL_RESERVE_MS;
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** Why the agent has asked for a planned stop, or null if it hasn't. */
  get endReason(): string | null {
    return this.#holder.endReason;
  }

  /** Whether the user has sent TERM or INT. */
  get wasAskedToExit(): boolean {
    return this.#ending.wasAskedToExit;
  }

  get hasLostLease(): boolean {
    return this.#holder.phase === 'lost';
  }

  /** Sets the function that carries out the holder's requests to the agent. */
  attach(sendToAgent: (effect: LinkEffect) => void): void {
    this.#sendToAgent = sendToAgent;
  }

  /** Passes an input, such as a message from the agent, to the holder, and acts on the outcome. */
  step(input: HolderInput): void {
    this.#stepHolder(input);
    this.#poll();
  }

  #stepHolder(input: HolderInput): void {
    if (this.#phase === 'over') return;
    for (const effect of this.#holder.step(input, this.#now)) this.#carryOut(effect);
  }

  #carryOut(effect: HolderEffect): void {
    if (effect.kind === 'start') this.#start(effect.lease);
    else if (effect.kind === 'wind-down') this.#onWindDown(effect.reason, effect.isUrgent);
    else if (effect.kind === 'lose') this.#onLoss(effect.reason);
    else this.#sendToAgent(effect);
  }

  /**
   * Handles the agent's request for a planned stop (R8). We may let the work continue for now
   * (`#mayFinish`). The agent repeats the request with each renewal of the lease, so we get to
   * decide again.
   */
  #onWindDown(reason: string, isUrgent: boolean): void {
    this.#graceBeganAt ??= this.#now;
    if (isUrgent || !this.#mayFinish) this.#stop({ kind: 'stopped', cause: 'lease', reason });
  }

  /** Stops the work after the lease is lost. All processes have to be dead within T_stop (R4). */
  #onLoss(reason: string): void {
    // A planned stop may have sent TERM only to the main process. Send it to all processes now,
    // even though the main one then gets it twice.
    const mayHaveSignaledOnlyMain =
      this.#phase === 'stopping' && this.#group?.terminate !== undefined;
    if (mayHaveSignaledOnlyMain) this.#group?.signal('SIGTERM');

    // Suppose the main process has already exited. If the lease has expired, we keep that exit as
    // the result, and the next poll kills the leftovers. If the lease was revoked before its
    // deadline, there is still time to send the leftovers TERM first.
    const hasExpired = this.#leaseLeftMs <= 0;
    if (hasExpired && this.#ending.exit !== null) return;
    this.#stop({ kind: 'stopped', cause: 'lease', reason });
  }

  get #graceMs(): number {
    return this.#deps.graceMs ?? DEFAULT_GRACE_MS;
  }

  /**
   * Whether a planned stop should leave the work alone for now. We spare the leftovers of a command
   * that has ended well, and a job in the first half of its grace period.
   */
  get #mayFinish(): boolean {
    if (this.#hasEndedWell) return true;
    return this.#deps.kind === 'job' && this.#graceUsedMs < undisturbedMsOf(this.#graceMs);
  }

  /** Whether a command has succeeded, or has exited because the user asked it to. */
  get #hasEndedWell(): boolean {
    const { exit, wasAskedToExit } = this.#ending;
    // A service is meant to keep running, so no exit counts as a success.
    if (exit === null || this.#deps.kind === 'service') return false;
    return wasAskedToExit || exitCodeOfEnd(exit.end) === 0;
  }

  get #graceUsedMs(): number {
    return this.#graceBeganAt === null ? 0 : msSince(this.#graceBeganAt, this.#deps.clocks);
  }

  get #now(): Instant {
    return instantOf(this.#deps.clocks);
  }

  get #leaseLeftMs(): number {
    return this.#holder.leftMs(this.#now);
  }

  /** The time until the guard kills the remaining processes, even if this process has hung. */
  get #killInMs(): number {
    return this.#leaseLeftMs + this.#holder.stopMs - this.#killReserveMs;
  }

  /** Tells running work to stop, and starts its grace period. `#pollStopping` sends KILL later. */
  #stop(result: Stopped): void {
    if (this.#phase !== 'running') return;
    this.#phase = 'stopping';
    // A command that is reported as stopped runs again under the next lease. So don't report that
    // of a command that has already succeeded, or has exited at the user's request.
    if (!this.#hasEndedWell) this.#ending.stopped = result;
    else if (this.#group?.isGone() === false) this.#recordLeftovers();
    this.#graceBeganAt ??= this.#now;
    // The user may have signaled the command already. In a planned stop we then send no TERM,
    // because many programs exit at once on a second one. After a lost lease, we send TERM
    // regardless.
    if (this.hasLostLease) this.#group?.signal('SIGTERM');
    else if (!this.#ending.wasAskedToExit) this.#terminate();
    // A suspended process can't handle TERM until it gets CONT.
    this.#group?.signal('SIGCONT');
  }

  /** Sends TERM. The group may signal its main process first (`ChildGroup.terminate`). */
  #terminate(): void {
    if (this.#group?.terminate === undefined) this.#group?.signal('SIGTERM');
    else this.#group.terminate();
  }

  #recordLeftovers(): void {
    this.#ending.leftovers ??= this.#group?.names?.() ?? [];
  }

  /** Stops waiting for the lease. Does nothing once the command has started. */
  stopWaiting(): void {
    if (this.#phase === 'waiting') this.#finish({ kind: 'taken' });
  }

  /** Begins a planned stop, during which we keep the lease. */
  end(reason: string): void {
    const result = { kind: 'stopped', cause: 'planned', reason } as const;
    if (this.#phase === 'waiting') this.#finish(result);
    else this.#stop(result);
    this.#poll();
  }

  /**
   * Forwards a signal that we received, unless the command got it too, or it would repeat the TERM
   * of `#stop`. If we are still waiting for the lease, the signal ends the wait instead.
   */
  forwardSignal(name: NodeJS.Signals): void {
    // Many programs exit at once on a second TERM, so we don't forward TERM if `#stop` has sent
    // one. We can only tell that before the lines below set `wasAskedToExit`.
    const hasSentTerm = this.#phase === 'stopping' && !this.#ending.wasAskedToExit;
    if (name === 'SIGTERM' || name === 'SIGINT') {
      // This signal interrupts any leftovers of a successful command. Record them, because the exit
      // code of 0 would hide that they didn't finish.
      const isFinishing = this.#phase === 'running' && this.#hasEndedWell && !this.wasAskedToExit;
      if (isFinishing) this.#recordLeftovers();
      this.#ending.wasAskedToExit = true;
    }
    if (this.#phase === 'waiting') {
      this.#finish({ kind: 'interrupted', signal: name });
      return;
    }
    this.#deps.wasSentToAll(name, (isSentToAll) => {
      if (isSentToAll) return;
      if (name !== 'SIGTERM') this.#group?.signal(name);
      else if (!hasSentTerm) this.#terminate();
    });
  }

  #start(lease: GrantedLease): void {
    this.#phase = 'running';

    const context: WorkloadContext = {
      killInMs: () => this.#killInMs,
      leaseLeftMs: () => this.#leaseLeftMs,
      takeoverInMs: () => this.#leaseLeftMs + this.#holder.stopMs,
      onEnd: (end) => {
        this.#ending.exit = { end, at: this.#now };
        this.#poll();
      },
      onFailure: (reason) => this.#finish({ kind: 'not-started', reason }),
      onUnguarded: (reason) => this.step({ kind: 'give-up', reason }),
      onUnhealthy: (reason) => {
        this.#stop({ kind: 'stopped', cause: 'check', reason });
        this.#poll();
      },
    };
    try {
      this.#group = this.#deps.start(lease, context);
    } catch (thrown) {
      // `spawn` throws some errors and emits others.
      context.onFailure(thrown instanceof Error ? thrown.message : String(thrown));
    }
  }

  /** Does whatever is due now, and sets the timer for the next poll. */
  readonly #poll = (): void => {
    this.#cancelTimer();
    if (this.#phase === 'waiting' || this.#phase === 'over') return;

    const { exit } = this.#ending;
    if (exit !== null && this.#group?.isGone() === true) {
      // The guard may have killed leftovers while this process was paused. We can't tell whether
      // there were any, so the result must not claim that the work finished. We don't pass small
      // extensions on to the guard, so its deadline can be up to `DEADLINE_STEP_MS` before ours.
      // If the command has failed or was killed, the result makes no such claim anyway.
      const mayGuardHaveKilled = this.#killInMs <= DEADLINE_STEP_MS;
      const hasSucceeded = exit.end.kind === 'exit' && exit.end.code === 0;
      if (mayGuardHaveKilled && hasSucceeded) this.#recordLeftovers();
      return this.#finish(finalResult(exit.end, this.#ending));
    }

    this.#group?.prolong();
    this.#stepHolder({ kind: 'tick' });
    if (this.#phase === 'running') this.#pollRunning();
    else if (this.#phase === 'stopping') this.#pollStopping();
  };

  /** Schedules the next poll, or kills the leftovers of an exited command once their time is up. */
  #pollRunning(): void {
    const leaseLeftMs = this.#leaseLeftMs;
    const { exit } = this.#ending;
    if (exit === null) {
      return this.#schedulePoll(Math.min(leaseLeftMs, this.#deps.pollIntervalMs ?? TICK_MS));
    }

    const sinceExitMs = msSince(exit.at, this.#deps.clocks);
    const allowedMs = this.#hasEndedWell ? this.#graceMs : LINGER_MS;
    const isWork = this.#group?.hasOnlyHelpers?.() !== true;
    const next = planLeftovers({ isWork, allowedMs, sinceExitMs, leaseLeftMs });
    if (next.kind === 'wait') return this.#schedulePoll(next.ms);

    if (isWork && !this.#hasSentKill) this.#recordLeftovers();
    this.#kill();
  }

  #pollStopping(): void {
    const next = planStop({
      graceLeftMs: this.#graceMs - this.#graceUsedMs,
      mustKillInMs: this.#holder.stopInMs(this.#now) - this.#killReserveMs,
      hasExited: this.#ending.exit !== null,
    });
    if (next.kind === 'wait') return this.#schedulePoll(next.ms);

    if (this.endReason !== null && !this.#hasSentKill) this.#deps.onKill?.();
    this.#kill();
  }

  get #hasSentKill(): boolean {
    return this.#killCount > 0;
  }

  #kill(): void {
    this.#group?.signal('SIGKILL');
    this.#killCount += 1;
    if (this.#killCount === STUCK_AFTER_KILLS) this.#deps.onStuck();
    this.#schedulePoll(delayAfterKillMs(this.#killCount));
  }

  #schedulePoll(ms: number): void {
    this.#cancelTimer();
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

type NextStep = { readonly kind: 'wait'; readonly ms: number } | { readonly kind: 'kill' };

interface Leftovers {
  /** False if the leftovers are only helper daemons, such as ssh-agent. */
  readonly isWork: boolean;
  /** How long the leftovers may outlive the command. */
  readonly allowedMs: number;
  readonly sinceExitMs: number;
  readonly leaseLeftMs: number;
}

/**
 * Decides whether to wait for the leftovers of a command that exited by itself, or to kill them.
 */
function planLeftovers({ isWork, allowedMs, sinceExitMs, leaseLeftMs }: Leftovers): NextStep {
  const mayKeepRunning = isWork && leaseLeftMs > 0 && sinceExitMs < allowedMs;
  if (!mayKeepRunning) return { kind: 'kill' };
  // Most leftovers exit within milliseconds, so we check often at first.
  return {
    kind: 'wait',
    ms: Math.min(leaseLeftMs, sinceExitMs < LINGER_MS ? EXIT_CHECK_INTERVAL_MS : TICK_MS),
  };
}

interface StopProgress {
  readonly graceLeftMs: number;
  /** The time until we must send KILL, so that the work is dead within T_stop. */
  readonly mustKillInMs: number;
  readonly hasExited: boolean;
}

/**
 * Decides whether to wait for work that we have told to stop, or to kill it. The work gets its
 * grace period, unless the lease runs out first (R4).
 */
function planStop({ graceLeftMs, mustKillInMs, hasExited }: StopProgress): NextStep {
  const leftMs = Math.min(graceLeftMs, mustKillInMs);
  if (leftMs > 0) {
    return { kind: 'wait', ms: Math.min(leftMs, hasExited ? EXIT_CHECK_INTERVAL_MS : TICK_MS) };
  }
  return { kind: 'kill' };
}

/**
 * Returns the delay until the next KILL. We back off, because a process that is blocked on a broken
 * disk may never die.
 */
function delayAfterKillMs(killCount: number): number {
  return Math.min(TICK_MS, EXIT_CHECK_INTERVAL_MS * Math.ceil(killCount / KILLS_PER_BACKOFF_STEP));
}
