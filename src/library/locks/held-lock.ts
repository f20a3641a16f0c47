// A lock that this process holds, from the grant until its release. Work must stop promptly once
// its lease is lost (R4 in quorum/RULES.md).
//
// The *holder*, a state machine in run/lease-holder.ts, decides when the callback may start and
// when the lock is lost. This file connects the holder to the agent, the clock and the callback's
// `signal`. The holder checks its lease on each periodic *tick*, and renews at once on a
// *reminder*. (`lastTick` is unrelated: it is the scheduled time of a job's previous run.)
//
// Before the callback may start, we *take up* the grant by renewing the lease once. After a loss,
// the callback has *T_stop* to return, and then another host may get the lock. If the callback
// takes longer, we print a warning. With `overrun: 'kill'`, a *guard* process kills this process
// instead (process-guard.ts).

import type { LeaseHeldJson } from '../../api-types.ts';
import { clearTimeout, setTimeout } from '../../base/real-timers.ts';
import { HOST_CLOCKS, instantOf } from '../../run/deadline.ts';
import type { LeaseClient } from '../../run/lease-client.ts';
import { type HolderEffect, type HolderInput, LeaseHolder } from '../../run/lease-holder.ts';
import { LockError } from '../cluster.ts';
import { type ActiveLock, activeLocks, recentInstant } from './active-locks.ts';
import type { ObtainedLock } from './lock-source.ts';
import { permitsFor } from './permits.ts';
import { processGuard } from './process-guard.ts';

/** The guard kills this process this much before T_stop ends, since killing takes time (R4). */
const KILL_RESERVE_MS = 100;
/** The timeout for taking up a grant, in lease durations. */
const TAKE_UP_TIMEOUT_LEASES = 2;

/** The locks whose callbacks are running. A lost lock stays here until it is released. */
const runningLocks = new Set<HeldLock>();

export class HeldLock implements ObtainedLock, ActiveLock {
  readonly name: string;
  readonly token: number;
  readonly slot: number;
  readonly lastTick: Date | null;
  readonly #grant: LeaseHeldJson;
  readonly #client: LeaseClient;
  /** True for `overrun: 'kill'`. */
  readonly #isGuarded: boolean;
  /**
   * How long the work may continue before we abort its signal, once the agent has asked for a
   * *planned stop*, for example to move the lock. A loss aborts the signal at once.
   */
  finishMs: number;
  #finishTimer: NodeJS.Timeout | undefined;
  readonly holder = new LeaseHolder('program');
  readonly #abortController = new AbortController();
  /** Tells `takeUp` whether the callback may start. Only the first call counts. */
  #resolveTakeUp: (mayStart: boolean) => void = () => {};
  #warningTimer: NodeJS.Timeout | undefined;

  constructor(
    name: string,
    grant: LeaseHeldJson,
    client: LeaseClient,
    isGuarded: boolean,
    finishMs = 0,
  ) {
    this.name = name;
    this.token = grant.token ?? 0;
    this.slot = grant.slot ?? 1;
    this.lastTick = grant.lastPeriodAt ? new Date(grant.lastPeriodAt) : null;
    this.#grant = grant;
    this.#client = client;
    this.#isGuarded = isGuarded;
    this.finishMs = finishMs;
  }

  get signal(): AbortSignal {
    return this.#abortController.signal;
  }

  get socketPath(): string {
    return this.#client.socketPath;
  }

  get clientId(): string {
    return this.#grant.client;
  }

  remainingMs(): number {
    return activeLocks.has(this) ? Math.max(0, this.holder.leftMs(instantOf(HOST_CLOCKS))) : 0;
  }

  /**
   * Takes up the grant, and returns whether the callback may start. Returns false if the lock was
   * lost first, the request was canceled, or we timed out. Throws a LockError if the guard can't
   * start.
   */
  async takeUp(waitSignal: AbortSignal): Promise<boolean> {
    if (this.#isGuarded) await processGuard.ready();
    if (waitSignal.aborted) return false;

    const decided = new Promise<boolean>((resolve) => {
      this.#resolveTakeUp = resolve;
    });
    const cancel = (): void => this.#resolveTakeUp(false);
    waitSignal.addEventListener('abort', cancel);
    // The callback only starts if we read a renewal's answer before the renewed lease has run out.
    // A slow program may be too late every time. Without this timeout, its callback would never
    // start, yet its renewals would keep the lock from other hosts.
    const timeout = setTimeout(cancel, TAKE_UP_TIMEOUT_LEASES * this.#grant.leaseMs);
    activeLocks.add(this);
    this.step({ kind: 'message', message: this.#grant });
    activeLocks.scheduleTick();
    void this.#listen();

    const mayStart = (await decided) && !this.signal.aborted && !waitSignal.aborted;
    clearTimeout(timeout);
    waitSignal.removeEventListener('abort', cancel);
    if (!mayStart) this.#cleanUp();
    return mayStart;
  }

  checkLease(): void {
    this.tick();
  }

  tick(): readonly HolderEffect[] {
    // A tick may make the holder *confirm* its lease, with a request that blocks the event loop.
    // Running callbacks of other locks could then fail to stop in time. So a lock that we haven't
    // taken up yet may only start a confirmation if no callback is running. The lock is still
    // renewed when another lock confirms (`confirmAll`).
    const mustNotBlock = this.holder.phase === 'granted' && runningLocks.size > 0;
    return this.step({ kind: 'tick', mustNotBlock });
  }

  abort(reason: LockError): void {
    this.#abortController.abort(reason);
  }

  /** Treats the lock as lost. Called if the guard has failed. */
  lose(error: LockError): void {
    this.#resolveTakeUp(false);
    this.abort(error);
    this.step({ kind: 'give-up', reason: error.message });
  }

  async release(exitCode: number | null): Promise<void> {
    // We wait for our turn to contact the agent (permits.ts), and then for the agent's answer. Both
    // waits may last until the lease ends, because hanging up sooner would only add to a slow
    // agent's work. If we get no permit by then, we send the release anyway.
    const timeoutMs = Math.floor(this.remainingMs());
    const giveUpAtMs = HOST_CLOCKS.hrMs() + timeoutMs;
    const wasLost = this.holder.phase === 'lost';
    this.#cleanUp();
    const releasePermit = await permitsFor('release', this.#client.socketPath)
      .acquire(AbortSignal.timeout(timeoutMs))
      .catch(() => null);
    await this.#client.end({ exitCode, wasLost }, giveUpAtMs - HOST_CLOCKS.hrMs());
    releasePermit?.();
  }

  /** Stops renewing the lock, and cancels its timers and the guard's deadline for it. */
  #cleanUp(): void {
    runningLocks.delete(this);
    activeLocks.delete(this);
    clearTimeout(this.#warningTimer);
    clearTimeout(this.#finishTimer);
    processGuard.cancelKill(this);
  }

  step(input: HolderInput): readonly HolderEffect[] {
    if (!activeLocks.has(this)) return [];
    const effects = this.holder.step(input, recentInstant());
    // Ticks and reminders are frequent, so we only update the guard for them if they send a
    // renewal. Until the callback starts, the kill time counts from our latest renewal request, so
    // sending a renewal moves that time.
    const isTickOrReminder = input.kind === 'tick' || input.kind === 'reminder';
    const mayHaveMovedKillTime = !isTickOrReminder || effects[0]?.kind === 'renew';
    if (this.#isGuarded && mayHaveMovedKillTime) this.#updateGuard();
    for (const effect of effects) this.#carryOut(effect);
    return effects;
  }

  #carryOut(effect: HolderEffect): void {
    switch (effect.kind) {
      case 'renew':
        void this.#client
          .renew(effect.timeoutMs)
          .then((result) => this.step({ kind: 'renewed', client: effect.client, result }));
        return;
      case 'confirm':
        return activeLocks.confirmAll(this.socketPath, effect.timeoutMs);
      case 'wait':
      case 'reconnect':
        return this.#resolveTakeUp(false);
      case 'start':
        runningLocks.add(this);
        return this.#resolveTakeUp(true);
      case 'wind-down':
        return this.#windDown(effect.reason, effect.isUrgent);
      case 'lose':
        return this.#onLost(effect.reason);
    }
  }

  /** Handles a planned stop: aborts the signal after `finishMs`, or at once if it's urgent. */
  #windDown(reason: string, isUrgent: boolean): void {
    const abort = (): void => this.abort(this.#lostError(reason));
    if (isUrgent || this.finishMs === 0) abort();
    else this.#finishTimer ??= setTimeout(abort, this.finishMs);
  }

  /**
   * Stops renewing and aborts the signal. Without a guard, it also schedules the warning for a
   * callback that doesn't return in time.
   */
  #onLost(reason: string): void {
    activeLocks.delete(this);
    if (!this.#isGuarded) {
      this.#warningTimer = setTimeout(() => this.#warnOfOverrun(), Math.max(0, this.#killInMs()));
    }
    this.abort(this.#lostError(reason));
  }

  /**
   * Returns the time until the guard should kill the process. Without a guard, we warn at that
   * time. It can be negative after the machine was paused.
   */
  #killInMs(): number {
    return this.holder.stopInMs(recentInstant()) - KILL_RESERVE_MS;
  }

  /** Tells the guard when to kill the process for this lock, or that there is no need to. */
  #updateGuard(): void {
    if (this.holder.phase === 'waiting') return processGuard.cancelKill(this);
    // `afterLossMs` is the time from the loss to the kill, and only appears in the guard's message.
    // It is normally just under T_stop, but can be longer if the machine was paused.
    const overdueMs = -this.holder.leftMs(recentInstant());
    const afterLossMs = Math.max(this.holder.stopMs - KILL_RESERVE_MS, overdueMs);
    processGuard.killIn(this, this.#killInMs(), this.holder.phase === 'lost' ? afterLossMs : null);
  }

  /**
   * Reads the agent's messages until the stream ends, so that we learn of a loss without waiting
   * for the next renewal.
   */
  async #listen(): Promise<void> {
    try {
      while (true) {
        const message = await this.#client.next();
        if (message === null) break;
        if (message.type === 'renew') activeLocks.remindAll(this.socketPath);
        else this.step({ kind: 'message', message });
      }
    } catch {
      // The agent has exited or hung. Unless a renewal succeeds, the lease runs out, and the holder
      // then reports the loss.
    }
    this.#resolveTakeUp(false);
  }

  #lostError(reason: string): LockError {
    return new LockError(
      'lock-lost',
      `the lock ${this.name} is lost: ${reason}`,
      'stop the work that depends on it, then request it again',
    );
  }

  #warnOfOverrun(): void {
    const message = `a callback is still running without the lock ${this.name}: another host may hold it now`;
    process.emitWarning(message, {
      code: 'QUORATE_OVERRUN',
      detail:
        'when lock.signal aborts, return from the callback, or call release() after acquire()',
    });
  }
}
