// Obtains locks from the local agent. This is the `LockSource` behind `connect()`.
//
// Most of the work is in riding out the agent's absence. At boot, a program may well start before
// its agent, and an upgrade restarts the agent under it. Neither should make a request fail, so we
// retry. But a program that waits forever in silence is hard to debug, so trouble-reporter.ts says
// why it is waiting.

import { setTimeout as sleep } from 'node:timers/promises';
import { GRACE_MS, type LeaseHeldJson, type LeaseMessageJson } from '../../api-types.ts';
import { ownProcess } from '../../base/process-id.ts';
import { anySignal } from '../../client/any-signal.ts';
import { ApiError, ApiUnreachable, type Client, isTemporary } from '../../client/http-client.ts';
import type { LockHistoryJson } from '../../jobs/job-types.ts';
import { type LockOrJob, UNIX_S_MAX } from '../../jobs/period.ts';
import { LeaseClient } from '../../run/lease-client.ts';
import { isHeld } from '../../run/lease-holder.ts';
import { type Abortable, LockError, type LocksSnapshot } from '../cluster.ts';
import { awaitDecision } from './await-decision.ts';
import { HeldLock } from './held-lock.ts';
import { waitInQueue } from './lock-queue.ts';
import {
  type JobProblem,
  type LastTick,
  type LockSource,
  type ObtainOptions,
  type ObtainResult,
  reportLockName,
  unavailable,
} from './lock-source.ts';
import { permitsFor } from './permits.ts';
import { processGuard } from './process-guard.ts';
import { TroubleReporter } from './trouble-reporter.ts';

const RETRY_MS = 100;
/** How long to back off when the agent answers with a temporary error. */
const BUSY_RETRY_MS = 1000;
/** How long a request with `ifAvailable` waits for an answer. */
const IF_AVAILABLE_TIMEOUT_MS = 5000;
/**
 * How often to check whether a job on another host has finished. It must be shorter than the
 * agent's LINGER_AFTER_CRASH_MS.
 */
const POLL_INTERVAL_MS = 2000;

type OnTrouble = ObtainOptions['onTrouble'];

/** The outcome of one connection to the agent. */
type Attempt =
  | ObtainResult
  | { readonly kind: 'retry'; readonly afterMs: number }
  /**
   * The agent has started since we chose the path, and this user must use another of its sockets.
   */
  | { readonly kind: 'wrong-socket' };

/** Follows a request through all of its attempts, to tell the program why it is waiting. */
interface RequestObserver {
  readonly onAnswer: (message: LeaseMessageJson) => void;
  readonly onTemporaryError: (error: ApiUnreachable | ApiError) => void;
  /** The lock was granted, but we didn't take it up in time. */
  readonly onLapse: () => void;
}

export class AgentLockSource implements LockSource {
  /** Queries use this client, so they also work for users who aren't allowed to hold locks. */
  readonly #reader: Client;
  readonly #client: Client;
  #hasAnswered = false;
  #hasWarnedOfLapses = false;
  /**
   * Keyed by callback. A scheduled job requests its lock anew for every run, and shouldn't warn
   * about the same outage each time.
   */
  readonly #reporters = new WeakMap<OnTrouble, TroubleReporter>();

  constructor(reader: Client, client: Client) {
    this.#reader = reader;
    this.#client = client;
  }

  check({ overrun }: Pick<ObtainOptions, 'overrun'>): void {
    if (process.versions.bun !== undefined) {
      throw new LockError(
        'needs-node',
        "locks don't work under Bun: the library needs Node.js, an agent on each host, and access to that agent's socket",
        'start this program with node instead of bun',
      );
    }
    // This throws if the user isn't allowed to hold locks.
    void this.#client.socketPath;
    if (overrun === 'kill') processGuard.requireKillable();
  }

  async obtain(
    name: string,
    options: ObtainOptions,
    waitSignal: AbortSignal,
  ): Promise<ObtainResult> {
    if (!options.ifAvailable) return this.#obtainInOrder(name, options, waitSignal);
    const timeout = AbortSignal.timeout(IF_AVAILABLE_TIMEOUT_MS);
    const { signal, unlink } = anySignal(waitSignal, timeout);
    try {
      return await this.#obtain(name, options, signal);
    } catch (error) {
      if (error !== timeout.reason) throw error;
      // To the caller, an agent that can't decide in time is as good as one without a lease.
      return unavailable('fenced');
    } finally {
      unlink();
    }
  }

  async #obtainInOrder(
    name: string,
    options: ObtainOptions,
    waitSignal: AbortSignal,
  ): Promise<ObtainResult> {
    const { onWait, finishMs = 0, keepsWaiting } = options;
    const { slots, priority, atS, graceMs, overrun } = lockTerms(name, options);
    // A request can only take the place of one with the same options, so each kind has its own queue.
    // In a mixed queue, every canceled request would start over, and none would last until its grant.
    const key = [this.#client.socketPath, name, slots, priority, atS, graceMs, overrun].join(' ');
    const result = await waitInQueue(key, {
      // Even when it is canceled, a request for a tick must learn whether that tick has run.
      terms: atS === undefined ? String(keepsWaiting) : null,
      onWait,
      waitSignal,
      obtain: (notify, signal) => this.#obtain(name, { ...options, onWait: notify }, signal),
    }).catch((error) => {
      // Its stack trace would end in the queue, instead of leading back to the program's call.
      if (error instanceof Error && error !== waitSignal.reason) Error.captureStackTrace(error);
      throw error;
    });
    // The lock may have been requested for another caller, who has given up since.
    if (result.kind === 'obtained' && result.lock instanceof HeldLock) {
      result.lock.finishMs = finishMs;
    }
    return result;
  }

  /**
   * Retries until it gets an answer, since the agent may be busy, restarting or not yet running.
   */
  async #obtain(
    name: string,
    options: ObtainOptions,
    waitSignal: AbortSignal,
  ): Promise<ObtainResult> {
    const { ifAvailable, onWait, onTrouble } = options;
    const lock = lockTerms(name, options);
    if (lock.overrun === 'kill') processGuard.start();

    const trouble = this.#reporterFor(onTrouble);
    const observer = this.#createObserver(name, onWait, trouble);
    // The agent may be restarting, so even `ifAvailable` gets one retry.
    let attemptsLeft = ifAvailable ? 2 : Number.POSITIVE_INFINITY;

    try {
      for (;;) {
        const attempt = await this.#tryOnce(lock, options, observer, waitSignal);
        attemptsLeft -= 1;
        if (attempt.kind === 'wrong-socket') continue;
        if (attempt.kind !== 'retry') return attempt;
        if (attemptsLeft <= 0) return unavailable('fenced');
        // If the signal aborts, the next attempt throws its reason.
        await sleep(attempt.afterMs, null, { signal: waitSignal }).catch(() => {});
      }
    } finally {
      trouble.pause();
    }
  }

  async #tryOnce(
    lock: LockOrJob,
    options: ObtainOptions,
    observer: RequestObserver,
    waitSignal: AbortSignal,
  ): Promise<Attempt> {
    const socketPath = this.#client.socketPath;
    const permit = new RequestPermit(await permitsFor('request', socketPath).acquire(waitSignal));
    const onMessage = (message: LeaseMessageJson): void => {
      permit.onMessage(message);
      observer.onAnswer(message);
    };

    const client = new LeaseClient(socketPath, { scope: 'lock', lock, process: ownProcess() });
    let hasBegun = false;
    try {
      const decision = await awaitDecision(client, options, onMessage, waitSignal);
      if (decision.kind === 'canceled') throw waitSignal.reason;
      if (decision.kind === 'unavailable') return decision;
      if (decision.kind === 'undecided') return { kind: 'retry', afterMs: RETRY_MS };

      const { grant } = decision;
      const held = new HeldLock(
        lock.name,
        grant,
        client,
        lock.overrun === 'kill',
        options.finishMs,
      );
      hasBegun = await held.begin(waitSignal);
      if (hasBegun) return { kind: 'obtained', lock: held, lastRun: lastTickOf(grant) };
      if (!waitSignal.aborted) observer.onLapse();
      return { kind: 'retry', afterMs: RETRY_MS };
    } catch (error) {
      const isDenied = error instanceof ApiUnreachable && error.code === 'permission-denied';
      if (isDenied && this.#client.socketPath !== socketPath) return { kind: 'wrong-socket' };

      // A plain request fails at the host's lease limit, since the caller can ask for fewer locks.
      // `hold` and `schedule` wait instead: other programs shouldn't be able to end their work.
      if (!isTemporary(error) || (hasTooManyLeases(error) && !options.keepsWaiting)) throw error;
      observer.onTemporaryError(error);
      return { kind: 'retry', afterMs: error instanceof ApiError ? BUSY_RETRY_MS : RETRY_MS };
    } finally {
      if (!hasBegun) await client.end({ hasNeverStarted: true });
      permit.release();
    }
  }

  #createObserver(
    name: string,
    onWait: ObtainOptions['onWait'],
    trouble: TroubleReporter,
  ): RequestObserver {
    let lastError: string | null = null;
    let lapseCount = 0;
    return {
      onAnswer: (message) => {
        this.#hasAnswered = true;
        lastError = null;
        if (isHeld(message) || message.cause !== undefined) trouble.end();
        else this.#reportTrouble(trouble, notQuorateError(message.reason));
      },
      onTemporaryError: (error) => {
        if (error.message !== lastError) onWait({ reason: error.message, holder: null }, false);
        lastError = error.message;
        this.#reportTrouble(trouble, error);
      },
      onLapse: () => {
        // A single grant may have been revoked because the host was fenced just then.
        lapseCount += 1;
        if (lapseCount === 2) this.#warnOfLapses(name);
      },
    };
  }

  #warnOfLapses(name: string): void {
    if (this.#hasWarnedOfLapses) return;
    this.#hasWarnedOfLapses = true;
    process.emitWarning(
      `the program was granted the lock ${name} twice, and did not take it up in time: its event loop is blocked, or the agent is overloaded`,
      { code: 'QUORATE_WAITS', detail: 'run long computations in a worker thread' },
    );
  }

  #reporterFor(onTrouble: OnTrouble): TroubleReporter {
    const reporter = this.#reporters.get(onTrouble) ?? new TroubleReporter(onTrouble);
    this.#reporters.set(onTrouble, reporter);
    return reporter;
  }

  #reportTrouble(trouble: TroubleReporter, error: ApiUnreachable | ApiError): void {
    trouble.report(error, hasTooManyLeases(error) || (!this.#hasAnswered && !isBusy(error)));
  }

  async lastTick(
    name: string,
    waitSignal: AbortSignal,
    onTrouble: ObtainOptions['onTrouble'],
  ): Promise<LastTick | null> {
    const trouble = this.#reporterFor(onTrouble);
    for (;;) {
      try {
        const { name: host, state, fence } = await this.#client.status(waitSignal);
        this.#hasAnswered = true;
        // A gossip-only agent never becomes quorate. It will refuse the lock, and that error says
        // why.
        if (state === 'gossip-only') return null;
        // Until it is quorate, the agent may not know about the latest run.
        if (state !== 'quorate') {
          const reason = fence?.message ?? `${host} is not quorate: ${state}`;
          this.#reportTrouble(trouble, notQuorateError(reason));
        } else {
          const { locks } = await this.#client.locks(waitSignal);
          trouble.end();
          return lastTickOf(locks.find((lock) => lock.name === name));
        }
      } catch (error) {
        if (!isTemporary(error)) throw error;
        this.#reportTrouble(trouble, error);
      }
      await sleep(RETRY_MS, null, { signal: waitSignal }).finally(
        () => waitSignal.aborted && trouble.pause(),
      );
    }
  }

  async postpone(name: string, deadlineAfter: (last: LastTick) => number | null): Promise<void> {
    const { locks } = await this.#client.locks();
    const last = lastTickOf(locks.find((lock) => lock.name === name));
    const nextByMs = last && deadlineAfter(last);
    if (last === null || nextByMs === null) return;
    const body = { name, atS: unixS(last.atMs), nextByS: unixS(nextByMs) };
    await this.#client.requestJson('POST', '/v1/jobs/postpone', body);
  }

  async wasInterrupted(name: string, waitSignal: AbortSignal): Promise<boolean> {
    let run: number | null = null;
    for (;;) {
      try {
        const { turns, lastRun } = await this.#history(name);
        // Keep following the same run, even if a later one starts.
        run ??= lastRun;
        const turn = turns.find(({ token }) => token === run);
        if (turn === undefined) return false;
        if (turn.isLost) return true;
        if (turn.endedAt !== null) {
          // Only the host that ran the job knows whether the program crashed. We ask it directly,
          // so that silence is an error that we retry rather than a "no".
          const atHolder = await this.#history(name, turn.member);
          return atHolder.turns.some(({ token, isLost }) => token === run && isLost);
        }
      } catch (error) {
        if (!isTemporary(error)) throw error;
      }
      await sleep(POLL_INTERVAL_MS, null, { signal: waitSignal });
    }
  }

  #history(name: string, member?: string): Promise<LockHistoryJson> {
    return this.#reader.read(`/v1/locks/${encodeURIComponent(name)}`, member);
  }

  async claimReport(
    name: string,
    problem: JobProblem,
    tick: Date,
    waitSignal: AbortSignal,
  ): Promise<number> {
    const options = { tick, keepsWaiting: true, onWait: () => {}, onTrouble: () => {} };
    const result = await this.obtain(reportLockName(name, problem), options, waitSignal);
    if (result.kind === 'unavailable') return tick.getTime();
    await result.lock.giveBack(null);
    return result.lock.lastTick?.getTime() ?? Number.NEGATIVE_INFINITY;
  }

  async query({ signal }: Abortable = {}): Promise<LocksSnapshot> {
    const { locks } = await this.#reader.locks(signal);
    // Only voters know who is waiting. If our agent doesn't, ask the leader, which is a voter.
    const leader = locks.find(({ name }) => name === 'leader')?.holders[0]?.member;
    const isComplete = locks.every(({ waiting }) => waiting !== null) || leader === undefined;
    const all = isComplete ? locks : (await this.#reader.locks(signal, leader)).locks;
    return {
      held: all.flatMap(({ name, holders }) =>
        holders.map(({ member, slot, token }) => ({ name, member, slot, token })),
      ),
      pending: all.flatMap(({ name, waiting }) =>
        (waiting ?? []).map((member) => ({ name, member })),
      ),
    };
  }
}

export function lockTerms(name: string, options: Partial<ObtainOptions>): LockOrJob {
  const { tick, slots = 1, priority = 0, graceMs = GRACE_MS.default, overrun = 'report' } = options;
  const nextByS = unixS(options.nextByMs ?? 0);
  const { context } = options;
  const adjacent = context && {
    previousAtS: unixS(context.previousMs),
    ...(Number.isFinite(context.nextMs) && { nextAtS: unixS(context.nextMs) }),
  };
  // To the agent, a tick is a period that lasts one second.
  const period = tick && { everyS: 1, atS: Math.floor(tick.getTime() / 1000), nextByS };
  return { name, slots, priority, graceMs, overrun, ...period, ...adjacent };
}

function unixS(unixMs: number): number {
  return Math.max(0, Math.min(UNIX_S_MAX, Math.ceil(unixMs / 1000)));
}

function lastTickOf(job: Pick<LeaseHeldJson, 'lastPeriodAt' | 'expectedAt'> = {}): LastTick | null {
  const { lastPeriodAt, expectedAt } = job;
  if (!lastPeriodAt) return null;
  return { atMs: Date.parse(lastPeriodAt), nextMs: expectedAt ? Date.parse(expectedAt) : 0 };
}

/** A request keeps its permit (permits.ts) while it makes work for the agent, and no longer. */
class RequestPermit {
  readonly #release: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(release: () => void) {
    this.#release = release;
  }

  onMessage(message: LeaseMessageJson): void {
    // Waiting for a holder with the permit would deadlock if that holder needs another lock.
    if (!isHeld(message) && message.cause !== 'deciding') this.#release();
    // A decision can depend on other holders too, as when the cluster is full of locks.
    this.#timer ??= setTimeout(this.#release, message.leaseMs);
  }

  release(): void {
    clearTimeout(this.#timer);
    this.#release();
  }
}

function notQuorateError(reason: string): ApiError {
  return new ApiError({
    status: 503,
    code: 'not-quorate',
    detail: reason,
    hint: 'to see why, and what to do: quorate status',
  });
}

function hasTooManyLeases(error: ApiUnreachable | ApiError): boolean {
  return error.code === 'too-many-leases';
}

function isBusy(error: ApiUnreachable | ApiError): boolean {
  return error instanceof ApiError || error.code === 'broken' || error.code === 'no-answer';
}
