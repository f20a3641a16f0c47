// Simulates a Node.js program that keeps requesting a lock with the library. Unlike `quorate run`
// (client.ts), it does its work in a callback on its own event loop.
//
// The lease holder (run/lease-holder.ts) and the agent's side of the lease are production code. We
// simulate the event loop, the callback and the *guard*. With `overrun: 'kill'`, the guard kills
// the program if the callback doesn't stop in time.
//
// The callback works in *rounds*. In each, it checks its abort signal and then computes for a
// while, which we call a *burst*. A burst blocks the event loop. Timers and the agent's answers
// then wait for the event loop's next iteration, or *turn*.

import type { LeaseHeldJson } from '../../../src/api-types.ts';
import { type Instant, instantOf } from '../../../src/run/deadline.ts';
import { type HolderEffect, type HolderInput, LeaseHolder } from '../../../src/run/lease-holder.ts';
import type { Child, ClientDependencies } from './client.ts';
import { clocksOf, LeaseSocket } from './lease-socket.ts';

export interface ProgramOptions {
  /** The library's `overrun` option. With `kill`, the program has a guard. */
  readonly overrun: 'report' | 'kill';
  /** How long the callback computes in each round. With 0, it never blocks the event loop. */
  readonly burstMs: number;
  /** The callback returns after this long. */
  readonly workMs: number;
  /** Called in every round, except the one in which the callback returns. */
  readonly onWork: (token: number) => void;
  /** Called when the lock is lost, or the guard kills the program. */
  readonly onInterrupted: (reason: string) => void;
}

/**
 * The longest that a program without a guard may block its event loop, as a share of T_stop. T_stop
 * is the time that work gets to stop once its lease has run out. A blocked callback can't check its
 * abort signal, so the library assumes this limit (assumption 1 in quorum/RULES.md).
 */
const BLOCK_SHARE_OF_STOP_MAX = 0.6;
/** The guard kills the program this long before T_stop is up, as in library/locks/held-lock.ts. */
const KILL_RESERVE_MS = 100;
/** The longest pause between the end of one `Attempt` and the start of the next. */
const RESTART_DELAY_MS_MAX = 500;
/** The time between two rounds of a callback that doesn't compute. */
const IDLE_ROUND_INTERVAL_MS = 100;
/**
 * How many turns of the event loop it takes to send a renewal, since a real request has to be
 * batched, connected and sent. Receiving the answer takes one more.
 */
const TURNS_TO_SEND_RENEWAL = 3;

/**
 * The simulated program. Whenever an `Attempt` to use the lock ends, the program starts another, as
 * if a service manager had restarted it.
 */
export class Program {
  readonly #deps: ClientDependencies;
  readonly #options: ProgramOptions;
  #attempt: Attempt | null = null;

  constructor(deps: ClientDependencies, options: ProgramOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#startSoon();
  }

  get children(): readonly Child[] {
    const child = this.#attempt?.child ?? null;
    return child === null ? [] : [child];
  }

  /** Whether the program has asked for the lock, and hasn't seen a grant yet. */
  get isWaiting(): boolean {
    return this.#attempt?.isWaiting ?? false;
  }

  /**
   * Blocks the event loop for `ms`, once any current block is over. With `Infinity`, the program
   * hangs.
   */
  block(ms: number): void {
    this.#attempt?.blockSoon(ms);
  }

  /** Kills the program, like `kill -9`. It restarts soon afterward. */
  kill(): void {
    this.#attempt?.kill();
  }

  losePower(): void {
    this.kill();
  }

  /** Tells the program that the agent's process has ended. */
  disconnected(): void {
    this.#attempt?.disconnected();
  }

  #startSoon(): void {
    this.#attempt = null;
    this.#deps.host.after(this.#deps.random.between(0, RESTART_DELAY_MS_MAX), () => {
      this.#attempt = new Attempt(this.#deps, this.#options, () => this.#startSoon());
    });
  }
}

/** One request for the lock, until its callback returns or the process dies. */
class Attempt {
  readonly #deps: ClientDependencies;
  readonly #options: ProgramOptions;
  readonly #onEnd: () => void;
  readonly #holder = new LeaseHolder('program');
  readonly #socket: LeaseSocket;
  /** The running callback, or null if there is none. It returns by itself at `untilMs`. */
  #work: { readonly child: Child; readonly stopMs: number; readonly untilMs: number } | null = null;
  #isAborted = false;
  #isOver = false;
  /** The timers and answers that are waiting for the event loop's next turn. */
  #queuedJobs: (() => void)[] = [];
  #isBlocked = false;
  /**
   * Whether the callback computes in bursts, so that its next round starts right after the event
   * loop's next turn. Otherwise a timer starts that round.
   */
  #isBetweenBursts = false;
  /**
   * If `blockSoon` is called while the event loop is already blocked, the new block has to wait.
   * This is its length, or 0 if none is waiting.
   */
  #postponedBlockMs = 0;
  /**
   * Whether a program without a guard has blocked for longer than `BLOCK_SHARE_OF_STOP_MAX` allows.
   * This is true from the start of that block until the callback's next round.
   */
  #hasBlockedTooLong = false;
  #cancelTick = (): void => {};
  #cancelGuard = (): void => {};

  constructor(deps: ClientDependencies, options: ProgramOptions, onEnd: () => void) {
    this.#deps = deps;
    this.#options = options;
    this.#onEnd = onEnd;
    this.#socket = new LeaseSocket(deps, {
      period: null,
      process: 'simulated',
      overrun: options.overrun,
      after: this.#setTimer,
      onInput: (input) => this.#step(input),
    });
  }

  /**
   * The running callback, as the checkers see it, or null. This is also null while
   * `#hasBlockedTooLong` is set, because the library guarantees nothing then, and an overlap with
   * another holder wouldn't be a bug.
   */
  get child(): Child | null {
    return this.#hasBlockedTooLong ? null : (this.#work?.child ?? null);
  }

  get isWaiting(): boolean {
    return this.#holder.phase === 'waiting';
  }

  blockSoon(ms: number): void {
    if (this.#isBlocked) this.#postponedBlockMs = Math.max(this.#postponedBlockMs, ms);
    else this.#block(ms);
  }

  kill(): void {
    this.#end();
    this.#socket.close();
  }

  disconnected(): void {
    // The library doesn't reconnect once it has started the callback.
    if (this.#work === null) this.#socket.connectSoon();
  }

  get #now(): Instant {
    return instantOf(clocksOf(this.#deps.host));
  }

  /** Sets a timer that fires even while the event loop is blocked. */
  readonly #setUnblockableTimer = (ms: number, callback: () => void): (() => void) =>
    this.#deps.host.after(ms, () => {
      if (!this.#isOver) callback();
    });

  /** Sets an ordinary timer, which has to wait while the event loop is blocked. */
  readonly #setTimer = (ms: number, callback: () => void): (() => void) => {
    let isCancelled = false;
    const cancel = this.#setUnblockableTimer(ms, () =>
      this.#runOrQueue(() => {
        if (!isCancelled) callback();
      }),
    );
    return () => {
      isCancelled = true;
      cancel();
    };
  };

  #runOrQueue(job: () => void): void {
    if (this.#isBlocked) this.#queuedJobs.push(job);
    else if (!this.#isOver) job();
  }

  #block(ms: number): void {
    this.#isBlocked = true;
    const isTooLong = this.#work !== null && ms > BLOCK_SHARE_OF_STOP_MAX * this.#work.stopMs;
    if (isTooLong && this.#options.overrun === 'report') this.#hasBlockedTooLong = true;
    if (ms !== Number.POSITIVE_INFINITY) {
      this.#setUnblockableTimer(ms, () => this.#unblock(this.#tick));
    }
  }

  /**
   * Unblocks the event loop and runs one turn: `firstJob`, then the queued jobs, and then the
   * callback's next round if one is due.
   */
  #unblock(firstJob: () => void): void {
    this.#isBlocked = false;
    const jobs = this.#queuedJobs.splice(0);
    for (const job of [firstJob, ...jobs]) this.#runOrQueue(job);
    if (this.#isBlocked || this.#isOver) return;
    if (this.#isBetweenBursts) this.#runRound();
    else this.#blockForAtLeast(0);
  }

  /** Blocks the event loop for `ms`, or for the postponed block's length if that is longer. */
  #blockForAtLeast(ms: number): void {
    const blockMs = Math.max(ms, this.#postponedBlockMs);
    this.#postponedBlockMs = 0;
    if (blockMs > 0) this.#block(blockMs);
  }

  /**
   * Runs one round of the callback. Ends the attempt if the signal has aborted or the time is up.
   */
  readonly #runRound = (): void => {
    const { world } = this.#deps;
    const { child, untilMs } = this.#work!;
    if (this.#isAborted || world.scheduler.nowMs >= untilMs) {
      this.#end();
      this.#socket.reportEnd();
      return;
    }
    this.#hasBlockedTooLong = false;
    this.#options.onWork(child.heldLock!.token);
    const { burstMs } = this.#options;
    this.#blockForAtLeast(burstMs);
    this.#isBetweenBursts = burstMs > 0;
    if (!this.#isBetweenBursts) this.#setTimer(IDLE_ROUND_INTERVAL_MS, this.#runRound);
  };

  /** Lets the lease holder check its deadline, and schedules the next check if one is needed. */
  readonly #tick = (): void => {
    this.#cancelTick();
    this.#step({ kind: 'tick' });
    if (!this.isWaiting && this.#holder.phase !== 'lost' && !this.#isBlocked) this.#armTick();
  };

  #armTick(): void {
    this.#cancelTick();
    this.#cancelTick = this.#setTimer(this.#holder.tickInMs(this.#now), this.#tick);
  }

  #step(input: HolderInput): void {
    if (this.#holder.phase === 'lost') return;
    const wasWaiting = this.isWaiting;
    const effects = this.#holder.step(input, this.#now);
    if (wasWaiting && !this.isWaiting) this.#armTick();
    const mayDeadlineHaveMoved = input.kind !== 'tick' || effects[0]?.kind === 'renew';
    if (this.#options.overrun === 'kill' && mayDeadlineHaveMoved) this.#updateGuard();
    for (const effect of effects) this.#carryOut(effect);
  }

  #carryOut(effect: HolderEffect): void {
    if (effect.kind === 'start') {
      this.#startCallback(effect.lease);
    } else if (effect.kind === 'wind-down' || effect.kind === 'lose') {
      this.#isAborted = true;
      if (effect.kind === 'lose') this.#options.onInterrupted(effect.reason);
    } else if (effect.kind === 'confirm') {
      // To confirm its lease, the library blocks the event loop until the agent answers or the
      // request times out.
      const { client, timeoutMs } = effect;
      this.#isBlocked = true;
      this.#socket.renew(client, timeoutMs, this.#setUnblockableTimer, (result) =>
        this.#unblock(() => {
          this.#step({ kind: 'confirmed', client, result });
          this.#armTick();
        }),
      );
    } else if (effect.kind === 'renew') {
      this.#afterTurns(TURNS_TO_SEND_RENEWAL, () => this.#socket.carryOut(effect));
    } else if (this.#work === null) {
      this.#socket.carryOut(effect);
    }
  }

  /** Calls `callback` after `count` turns of the event loop. */
  #afterTurns(count: number, callback: () => void): void {
    if (count === 0) {
      callback();
    } else {
      this.#deps.world.scheduler.schedule(0.1, () =>
        this.#runOrQueue(() => this.#afterTurns(count - 1, callback)),
      );
    }
  }

  #startCallback(lease: LeaseHeldJson): void {
    const { host, world } = this.#deps;
    const child = this.#socket.childOf(lease);
    const untilMs = world.scheduler.nowMs + this.#options.workMs;
    this.#work = { child, stopMs: lease.stopMs, untilMs };
    world.childStarted(host, child);
    this.#setTimer(0, this.#runRound);
  }

  /**
   * Sets the guard to kill the program shortly before the time by which the callback must have
   * stopped.
   */
  #updateGuard(): void {
    this.#cancelGuard();
    const killInMs = this.#holder.stopInMs(this.#now) - KILL_RESERVE_MS;
    if (killInMs === Number.POSITIVE_INFINITY) return;
    this.#cancelGuard = this.#setUnblockableTimer(Math.max(0, killInMs), () => {
      this.#options.onInterrupted('its guard killed it');
      this.kill();
    });
  }

  #end(): void {
    this.#isOver = true;
    const work = this.#work;
    this.#work = null;
    if (work !== null) this.#deps.world.childEnded(this.#deps.host, work.child);
    this.#onEnd();
  }
}
