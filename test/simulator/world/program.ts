// Simulates a Node.js program that keeps requesting a lock with the library, and does the work on
// its own event loop.
//
// The lease holder (run/lease-holder.ts) and the agent's registry are production code. We
// simulate what library/locks/held-lock.ts connects the holder to: the event loop, the callback
// and, for `overrun: 'kill'`, the guard. While the event loop is blocked, timers and answers wait
// for its next turn.

import type { LeaseHeldJson } from '../../../src/api-types.ts';
import { type Instant, instantOf } from '../../../src/run/deadline.ts';
import { type HolderEffect, type HolderInput, LeaseHolder } from '../../../src/run/lease-holder.ts';
import type { Child, ClientDependencies } from './client.ts';
import { clocksOf, LeaseSocket } from './lease-socket.ts';

export interface ProgramOptions {
  readonly overrun: 'report' | 'kill';
  /** How long the callback computes between two looks at its signal. With 0, it only waits. */
  readonly burstMs: number;
  /** The callback returns after this long. */
  readonly workMs: number;
  /** Called whenever the callback has looked at its signal, and carries on. */
  readonly onWork: (token: number) => void;
  /** Called when the lock is lost, or the guard kills the program. */
  readonly onInterrupted: (reason: string) => void;
}

/** Assumption 1 lets a program without a guard block its event loop for this share of T_stop. */
const BLOCK_SHARE_MAX = 0.6;
const KILL_RESERVE_MS = 100;
const RESTART_MS = 500;
const IDLE_MS = 100;
/**
 * A real request needs turns of the event loop to be batched, connected and sent, and one more for
 * its answer.
 */
const TURNS_TO_SEND = 3;

/** Keeps the program going, as a service manager would. */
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

  /** Whether it has asked for the lock, and hasn't seen a grant. */
  get isWaiting(): boolean {
    return this.#attempt?.isWaiting ?? false;
  }

  /** Blocks the event loop after its current turn. With `Infinity`, the program hangs. */
  block(ms: number): void {
    this.#attempt?.blockSoon(ms);
  }

  /** `kill -9`. */
  kill(): void {
    this.#attempt?.kill();
  }

  losePower(): void {
    this.kill();
  }

  /** Called when the agent's process ends. */
  disconnected(): void {
    this.#attempt?.disconnected();
  }

  #startSoon(): void {
    this.#attempt = null;
    this.#deps.host.after(this.#deps.random.between(0, RESTART_MS), () => {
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
  #work: { readonly child: Child; readonly stopMs: number; readonly untilMs: number } | null = null;
  #isAborted = false;
  #isOver = false;
  /** What is waiting for the event loop's next turn. */
  #jobs: (() => void)[] = [];
  #isBlocked = false;
  /** The callback is between two bursts, and resumes at the end of the next turn. */
  #isYielding = false;
  /** A block that a scene has asked for. */
  #nextBlockMs = 0;
  /** Set from the start of a block that breaks assumption 1 until the callback's next turn. */
  #isOutsideAssumption = false;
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
      after: this.#after,
      onInput: (input) => this.#step(input),
    });
  }

  /** The running callback, unless the library promises nothing about it at the moment. */
  get child(): Child | null {
    return this.#isOutsideAssumption ? null : (this.#work?.child ?? null);
  }

  get isWaiting(): boolean {
    return this.#holder.phase === 'waiting';
  }

  blockSoon(ms: number): void {
    if (this.#isBlocked) this.#nextBlockMs = Math.max(this.#nextBlockMs, ms);
    else this.#block(ms);
  }

  kill(): void {
    this.#end();
    this.#socket.close();
  }

  disconnected(): void {
    // A library that has started its callback doesn't resume its stream.
    if (this.#work === null) this.#socket.connectSoon();
  }

  get #now(): Instant {
    return instantOf(clocksOf(this.#deps.host));
  }

  /** A timer that fires even while the event loop is blocked. */
  readonly #afterAnyway = (ms: number, callback: () => void): (() => void) =>
    this.#deps.host.after(ms, () => {
      if (!this.#isOver) callback();
    });

  readonly #after = (ms: number, callback: () => void): (() => void) => {
    let isCancelled = false;
    const cancel = this.#afterAnyway(ms, () =>
      this.#run(() => {
        if (!isCancelled) callback();
      }),
    );
    return () => {
      isCancelled = true;
      cancel();
    };
  };

  #run(job: () => void): void {
    if (this.#isBlocked) this.#jobs.push(job);
    else if (!this.#isOver) job();
  }

  #block(ms: number): void {
    this.#isBlocked = true;
    const isTooLong = this.#work !== null && ms > BLOCK_SHARE_MAX * this.#work.stopMs;
    if (isTooLong && this.#options.overrun === 'report') this.#isOutsideAssumption = true;
    if (ms !== Number.POSITIVE_INFINITY) this.#afterAnyway(ms, () => this.#resume(this.#tick));
  }

  /** A turn of the event loop: `first`, then everything that has been waiting. */
  #resume(first: () => void): void {
    this.#isBlocked = false;
    const jobs = this.#jobs.splice(0);
    for (const job of [first, ...jobs]) this.#run(job);
    if (this.#isBlocked || this.#isOver) return;
    if (this.#isYielding) this.#turn();
    else this.#compute(0);
  }

  #compute(ms: number): void {
    const blockMs = Math.max(ms, this.#nextBlockMs);
    this.#nextBlockMs = 0;
    if (blockMs > 0) this.#block(blockMs);
  }

  /** One round of the callback's loop. It runs after the timers and the I/O of its turn. */
  readonly #turn = (): void => {
    const { world } = this.#deps;
    const { child, untilMs } = this.#work!;
    if (this.#isAborted || world.scheduler.nowMs >= untilMs) {
      this.#end();
      this.#socket.end();
      return;
    }
    this.#isOutsideAssumption = false;
    this.#options.onWork(child.place!.token);
    const { burstMs } = this.#options;
    this.#compute(burstMs);
    this.#isYielding = burstMs > 0;
    if (!this.#isYielding) this.#after(IDLE_MS, this.#turn);
  };

  readonly #tick = (): void => {
    this.#cancelTick();
    this.#step({ kind: 'tick' });
    if (!this.isWaiting && this.#holder.phase !== 'lost' && !this.#isBlocked) this.#armTick();
  };

  #armTick(): void {
    this.#cancelTick();
    this.#cancelTick = this.#after(this.#holder.tickInMs(this.#now), this.#tick);
  }

  #step(input: HolderInput): void {
    if (this.#holder.phase === 'lost') return;
    const wasWaiting = this.isWaiting;
    const effects = this.#holder.step(input, this.#now);
    if (wasWaiting && !this.isWaiting) this.#armTick();
    const mayHaveMoved = input.kind !== 'tick' || effects[0]?.kind === 'renew';
    if (this.#options.overrun === 'kill' && mayHaveMoved) this.#updateGuard();
    for (const effect of effects) this.#carryOut(effect);
  }

  #carryOut(effect: HolderEffect): void {
    if (effect.kind === 'start') {
      this.#start(effect.lease);
    } else if (effect.kind === 'wind-down' || effect.kind === 'lose') {
      this.#isAborted = true;
      if (effect.kind === 'lose') this.#options.onInterrupted(effect.reason);
    } else if (effect.kind === 'confirm') {
      const { client, timeoutMs } = effect;
      this.#isBlocked = true;
      this.#socket.renew(client, timeoutMs, this.#afterAnyway, (result) =>
        this.#resume(() => {
          this.#step({ kind: 'confirmed', client, result });
          this.#armTick();
        }),
      );
    } else if (effect.kind === 'renew') {
      this.#afterTurns(TURNS_TO_SEND, () => this.#socket.carryOut(effect));
    } else if (this.#work === null) {
      this.#socket.carryOut(effect);
    }
  }

  #afterTurns(count: number, callback: () => void): void {
    if (count === 0) {
      callback();
    } else {
      this.#deps.world.scheduler.schedule(0.1, () =>
        this.#run(() => this.#afterTurns(count - 1, callback)),
      );
    }
  }

  #start(lease: LeaseHeldJson): void {
    const { host, world } = this.#deps;
    const child = this.#socket.childOf(lease);
    const untilMs = world.scheduler.nowMs + this.#options.workMs;
    this.#work = { child, stopMs: lease.stopMs, untilMs };
    world.childStarted(host, child);
    this.#after(0, this.#turn);
  }

  #updateGuard(): void {
    this.#cancelGuard();
    const killInMs = this.#holder.stopInMs(this.#now) - KILL_RESERVE_MS;
    if (killInMs === Number.POSITIVE_INFINITY) return;
    this.#cancelGuard = this.#afterAnyway(Math.max(0, killInMs), () => {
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
