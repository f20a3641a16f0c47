// Obtains locks from the local agent. This is the `LockSource` behind `connect()`, and
// lock-source.ts documents its methods. A job's *tick* is the scheduled time of one run.
//
// A request takes these steps:
//
// 1. Wait behind this program's other requests for the lock (lock-queue.ts). `ifAvailable` skips
//    this step.
// 2. Wait for one of the *permits* that limit our concurrent requests (permits.ts).
// 3. Read the agent's answers until it grants the lock (await-decision.ts).
// 4. *Take up* the grant by renewing the lease once (held-lock.ts). Now the work may start.
//
// The agent may be unavailable, for example at boot or during an upgrade. We then retry, and
// trouble-reporter.ts tells the program why it is waiting.

import { setTimeout as sleep } from 'node:timers/promises';
import { GRACE_MS, type LeaseHeldJson, type LeaseMessageJson } from '../../api-types.ts';
import { ownProcessId } from '../../base/process-id.ts';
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
  type LastScheduledRun,
  type LockSource,
  nameOfReportLock,
  type ObtainOptions,
  type ObtainResult,
  unavailable,
} from './lock-source.ts';
import { permitsFor } from './permits.ts';
import { processGuard } from './process-guard.ts';
import { TroubleReporter } from './trouble-reporter.ts';

const RETRY_MS = 100;
/** How long to back off when the agent answers with a temporary error. */
const BUSY_RETRY_MS = 1000;
/** How long a request with `ifAvailable` waits for a decision. */
const IF_AVAILABLE_TIMEOUT_MS = 5000;
/**
 * How often we check whether a job on another host has finished. If the job crashes, only that
 * host's agent knows, and a stopping agent stays up for just `LINGER_AFTER_CRASH_MS`
 * (jobs/periodic-jobs.ts) to tell us. So keep this interval shorter than that.
 */
const JOB_POLL_MS = 2000;

type OnTrouble = ObtainOptions['onTrouble'];

/** The outcome of one connection to the agent. */
type AttemptResult =
  | ObtainResult
  | { readonly kind: 'retry'; readonly afterMs: number }
  /**
   * We chose a socket before the agent had started, and this user turns out to have no access to
   * it. The next attempt uses another of the agent's sockets.
   */
  | { readonly kind: 'wrong-socket' };

/** Follows a request through all of its attempts, to tell the program why it is waiting. */
interface RequestObserver {
  readonly onAnswer: (message: LeaseMessageJson) => void;
  readonly onTemporaryError: (error: ApiUnreachable | ApiError) => void;
  /** Called when the lock was granted, but we didn't take up the grant in time. */
  readonly onMissedGrant: () => void;
}

export class AgentLockSource implements LockSource {
  /** The client for queries, which also works for users who aren't allowed to hold locks. */
  readonly #readClient: Client;
  readonly #lockClient: Client;
  /** Whether the agent has ever answered us. */
  #hasAnswered = false;
  #hasWarnedOfMissedGrants = false;
  /**
   * One reporter for each `onTrouble` callback. All runs of a scheduled job pass the same callback,
   * so they share a reporter, and the job reports an outage only once.
   */
  readonly #reporters = new WeakMap<OnTrouble, TroubleReporter>();

  constructor(readClient: Client, lockClient: Client) {
    this.#readClient = readClient;
    this.#lockClient = lockClient;
  }

  check({ overrun }: Pick<ObtainOptions, 'overrun'>): void {
    if (process.versions.bun !== undefined) {
      throw new LockError(
        'needs-node',
        "locks don't work under Bun: the library needs Node.js, an agent on each host, and access to that agent's socket",
        'start this program with node instead of bun',
      );
    }
    // This getter throws if the user isn't allowed to hold locks.
    void this.#lockClient.socketPath;
    if (overrun === 'kill') processGuard.requireKillable();
  }

  async obtain(
    name: string,
    options: ObtainOptions,
    waitSignal: AbortSignal,
  ): Promise<ObtainResult> {
    if (!options.ifAvailable) return this.#obtainThroughQueue(name, options, waitSignal);
    const timeout = AbortSignal.timeout(IF_AVAILABLE_TIMEOUT_MS);
    const { signal, unlink } = anySignal(waitSignal, timeout);
    try {
      return await this.#obtainWithRetries(name, options, signal);
    } catch (error) {
      if (error !== timeout.reason) throw error;
      // The agent hasn't decided in time. We report `fenced`, which stands for any case in which
      // this host can't get locks right now.
      return unavailable('fenced');
    } finally {
      unlink();
    }
  }

  /** Obtains the lock after this program's earlier requests for it (lock-queue.ts). */
  async #obtainThroughQueue(
    name: string,
    options: ObtainOptions,
    waitSignal: AbortSignal,
  ): Promise<ObtainResult> {
    const { onWait, finishMs = 0, keepsWaiting } = options;
    const { slots, priority, atS, graceMs, overrun } = toAgentRequest(name, options);
    // Each set of options gets its own queue. When a request is canceled, the next in the queue
    // takes over its place at the agent, and that only works if their options match.
    const key = [this.#lockClient.socketPath, name, slots, priority, atS, graceMs, overrun].join(
      ' ',
    );
    const result = await waitInQueue(key, {
      // No other request may take over from a request for a tick. Even when canceled, that request
      // needs the agent's answer, to learn whether another program has run the tick.
      takeoverKey: atS === undefined ? String(keepsWaiting) : null,
      onWait,
      waitSignal,
      obtain: (notify, signal) =>
        this.#obtainWithRetries(name, { ...options, onWait: notify }, signal),
    }).catch((error) => {
      // The error's stack trace ends in the queue. Capture a new one, which leads back to the
      // program's call.
      if (error instanceof Error && error !== waitSignal.reason) Error.captureStackTrace(error);
      throw error;
    });
    // If we took over a canceled request, the lock was created with that request's `finishMs`.
    if (result.kind === 'obtained' && result.lock instanceof HeldLock) {
      result.lock.finishMs = finishMs;
    }
    return result;
  }

  /**
   * Asks the agent for the lock, and retries while the agent is busy or down. With `ifAvailable`,
   * returns `fenced` if the retry fails too.
   */
  async #obtainWithRetries(
    name: string,
    options: ObtainOptions,
    waitSignal: AbortSignal,
  ): Promise<ObtainResult> {
    const { ifAvailable, onWait, onTrouble } = options;
    const lock = toAgentRequest(name, options);
    if (lock.overrun === 'kill') processGuard.start();

    const reporter = this.#reporterFor(onTrouble);
    const observer = this.#createObserver(name, onWait, reporter);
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
      reporter.stopWaiting();
    }
  }

  /** Requests the lock over one connection, and takes up the grant if there is one. */
  async #tryOnce(
    lock: LockOrJob,
    options: ObtainOptions,
    observer: RequestObserver,
    waitSignal: AbortSignal,
  ): Promise<AttemptResult> {
    const socketPath = this.#lockClient.socketPath;
    const permit = new RequestPermit(await permitsFor('request', socketPath).acquire(waitSignal));
    const onMessage = (message: LeaseMessageJson): void => {
      permit.onMessage(message);
      observer.onAnswer(message);
    };

    const client = new LeaseClient(socketPath, { scope: 'lock', lock, process: ownProcessId() });
    let hasTakenUpGrant = false;
    try {
      const decision = await awaitDecision(client, options, onMessage, waitSignal);
      if (decision.kind === 'canceled') throw waitSignal.reason;
      if (decision.kind === 'unavailable') return decision;
      if (decision.kind === 'undecided') return { kind: 'retry', afterMs: RETRY_MS };

      const { grant } = decision;
      const heldLock = new HeldLock(
        lock.name,
        grant,
        client,
        lock.overrun === 'kill',
        options.finishMs,
      );
      hasTakenUpGrant = await heldLock.takeUp(waitSignal);
      if (hasTakenUpGrant) return { kind: 'obtained', lock: heldLock, lastRun: lastRunOf(grant) };
      if (!waitSignal.aborted) observer.onMissedGrant();
      return { kind: 'retry', afterMs: RETRY_MS };
    } catch (error) {
      const isDenied = error instanceof ApiUnreachable && error.code === 'permission-denied';
      if (isDenied && this.#lockClient.socketPath !== socketPath) return { kind: 'wrong-socket' };

      // `too-many-leases` is temporary, but we pass it to the caller of `request` or `acquire`, who
      // can ask for fewer locks. `hold` and `schedule` must retry instead. Otherwise another
      // program could end them for good by using up the host's leases.
      if (!isTemporary(error) || (hasTooManyLeases(error) && !options.keepsWaiting)) throw error;
      observer.onTemporaryError(error);
      return { kind: 'retry', afterMs: error instanceof ApiError ? BUSY_RETRY_MS : RETRY_MS };
    } finally {
      if (!hasTakenUpGrant) await client.end({ hasNeverStarted: true });
      permit.release();
    }
  }

  /** Returns an observer that passes a request's problems on to `onWait` and the reporter. */
  #createObserver(
    name: string,
    onWait: ObtainOptions['onWait'],
    reporter: TroubleReporter,
  ): RequestObserver {
    let lastErrorMessage: string | null = null;
    let missedGrantCount = 0;
    return {
      onAnswer: (message) => {
        this.#hasAnswered = true;
        lastErrorMessage = null;
        // A `wait` message without a `cause` means that the agent can't grant any lock, for example
        // because it isn't quorate. A grant, or a message with a `cause`, shows that the agent is
        // working.
        if (isHeld(message) || message.cause !== undefined) reporter.endOutage();
        else this.#reportTrouble(reporter, notQuorateError(message.reason));
      },
      onTemporaryError: (error) => {
        if (error.message !== lastErrorMessage) {
          onWait({ reason: error.message, holder: null }, false);
        }
        lastErrorMessage = error.message;
        this.#reportTrouble(reporter, error);
      },
      onMissedGrant: () => {
        // Warn at the second miss. The first needn't be the program's fault: the host may have been
        // fenced just then.
        missedGrantCount += 1;
        if (missedGrantCount === 2) this.#warnOfMissedGrants(name);
      },
    };
  }

  #warnOfMissedGrants(name: string): void {
    if (this.#hasWarnedOfMissedGrants) return;
    this.#hasWarnedOfMissedGrants = true;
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

  /**
   * Passes an error to the reporter. Two errors are urgent, and are reported without the usual
   * delay: the host has too many leases, or the agent has never answered us and seems to be down.
   */
  #reportTrouble(reporter: TroubleReporter, error: ApiUnreachable | ApiError): void {
    reporter.recordFailure(
      error,
      hasTooManyLeases(error) || (!this.#hasAnswered && !isAgentBusy(error)),
    );
  }

  async lastRun(
    name: string,
    waitSignal: AbortSignal,
    onTrouble: ObtainOptions['onTrouble'],
  ): Promise<LastScheduledRun | null> {
    const reporter = this.#reporterFor(onTrouble);
    for (;;) {
      try {
        const { name: host, state, fence } = await this.#lockClient.status(waitSignal);
        this.#hasAnswered = true;
        // A gossip-only agent never becomes quorate, so don't wait for that. It will refuse the
        // job's lock, and that error tells the program why.
        if (state === 'gossip-only') return null;
        // Until it is quorate, the agent may not know about the latest run.
        if (state !== 'quorate') {
          const reason = fence?.message ?? `${host} is not quorate: ${state}`;
          this.#reportTrouble(reporter, notQuorateError(reason));
        } else {
          const { locks } = await this.#lockClient.locks(waitSignal);
          reporter.endOutage();
          return lastRunOf(locks.find((lock) => lock.name === name));
        }
      } catch (error) {
        if (!isTemporary(error)) throw error;
        this.#reportTrouble(reporter, error);
      }
      await sleep(RETRY_MS, null, { signal: waitSignal }).finally(
        () => waitSignal.aborted && reporter.stopWaiting(),
      );
    }
  }

  async postpone(
    name: string,
    deadlineAfter: (last: LastScheduledRun) => number | null,
  ): Promise<void> {
    const { locks } = await this.#lockClient.locks();
    const last = lastRunOf(locks.find((lock) => lock.name === name));
    const nextByMs = last && deadlineAfter(last);
    if (last === null || nextByMs === null) return;
    const body = { name, atS: toUnixS(last.atMs), nextByS: toUnixS(nextByMs) };
    await this.#lockClient.requestJson('POST', '/v1/jobs/postpone', body);
  }

  async wasInterrupted(name: string, waitSignal: AbortSignal): Promise<boolean> {
    let runToken: number | null = null;
    for (;;) {
      try {
        const { turns, lastRun } = await this.#fetchHistory(name);
        // `turns` has an entry for each recent holder of the lock, and `lastRun` is the fencing
        // token of the latest run. We keep the token from the first answer, so that we still follow
        // the same run if another one starts.
        runToken ??= lastRun;
        const turn = turns.find(({ token }) => token === runToken);
        if (turn === undefined) return false;
        if (turn.isLost) return true;
        if (turn.endedAt !== null) {
          // The lock was released, but the job's program may have crashed. Only the agent on the
          // job's host knows, so ask that agent. If it doesn't answer, this throws and we retry.
          const holderHistory = await this.#fetchHistory(name, turn.member);
          return holderHistory.turns.some(({ token, isLost }) => token === runToken && isLost);
        }
      } catch (error) {
        if (!isTemporary(error)) throw error;
      }
      await sleep(JOB_POLL_MS, null, { signal: waitSignal });
    }
  }

  /** Returns the lock's recent holders. Asks the agent of `member`, or ours by default. */
  #fetchHistory(name: string, member?: string): Promise<LockHistoryJson> {
    return this.#readClient.read(`/v1/locks/${encodeURIComponent(name)}`, member);
  }

  async claimReport(
    name: string,
    problem: JobProblem,
    tick: Date,
    waitSignal: AbortSignal,
  ): Promise<number> {
    const options = { tick, keepsWaiting: true, onWait: () => {}, onTrouble: () => {} };
    const result = await this.obtain(nameOfReportLock(name, problem), options, waitSignal);
    if (result.kind === 'unavailable') return tick.getTime();
    await result.lock.release(null);
    return result.lock.lastTick?.getTime() ?? Number.NEGATIVE_INFINITY;
  }

  async query({ signal }: Abortable = {}): Promise<LocksSnapshot> {
    const { locks } = await this.#readClient.locks(signal);
    // Only voters know who is waiting. If our agent doesn't, ask the leader, which is a voter.
    const leader = locks.find(({ name }) => name === 'leader')?.holders[0]?.member;
    const isComplete = locks.every(({ waiting }) => waiting !== null) || leader === undefined;
    const locksWithWaiters = isComplete
      ? locks
      : (await this.#readClient.locks(signal, leader)).locks;
    return {
      held: locksWithWaiters.flatMap(({ name, holders }) =>
        holders.map(({ member, slot, token }) => ({ name, member, slot, token })),
      ),
      pending: locksWithWaiters.flatMap(({ name, waiting }) =>
        (waiting ?? []).map((member) => ({ name, member })),
      ),
    };
  }
}

/** Converts the library's options into the agent's form of a request, and fills in defaults. */
export function toAgentRequest(name: string, options: Partial<ObtainOptions>): LockOrJob {
  const { tick, slots = 1, priority = 0, graceMs = GRACE_MS.default, overrun = 'report' } = options;
  const nextByS = toUnixS(options.nextByMs ?? 0);
  const { context } = options;
  const adjacentTicks = context && {
    previousAtS: toUnixS(context.previousMs),
    ...(Number.isFinite(context.nextMs) && { nextAtS: toUnixS(context.nextMs) }),
  };
  // The agent has no notion of ticks. It grants a job's lock once per period (jobs/period.ts), so
  // we send a tick as a period of one second.
  const period = tick && { everyS: 1, atS: Math.floor(tick.getTime() / 1000), nextByS };
  return { name, slots, priority, graceMs, overrun, ...period, ...adjacentTicks };
}

/** Converts to Unix seconds, rounding up and clamping to the range that the agent accepts. */
function toUnixS(unixMs: number): number {
  return Math.max(0, Math.min(UNIX_S_MAX, Math.ceil(unixMs / 1000)));
}

/**
 * Extracts a job's last run from a grant or an entry in the list of locks. Returns null if the job
 * has never run.
 */
function lastRunOf(
  job: Pick<LeaseHeldJson, 'lastPeriodAt' | 'expectedAt'> = {},
): LastScheduledRun | null {
  const { lastPeriodAt, expectedAt } = job;
  if (!lastPeriodAt) return null;
  return { atMs: Date.parse(lastPeriodAt), nextMs: expectedAt ? Date.parse(expectedAt) : 0 };
}

/**
 * Holds one request's permit (permits.ts), and gives it back early if the request has to wait for
 * the lock.
 */
class RequestPermit {
  readonly #release: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(release: () => void) {
    this.#release = release;
  }

  onMessage(message: LeaseMessageJson): void {
    // Give the permit back if we have to wait for the lock's holder. The holder may be this
    // program, and may need another lock to finish. If waiting requests kept all the permits, it
    // could never request that lock.
    if (!isHeld(message) && message.cause !== 'deciding') this.#release();
    // `deciding` means that the lock is free and about to be assigned. But if the cluster is at its
    // limit of locks, the assignment waits until another lock is released. So we keep the permit
    // for one lease duration at most.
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

/** Whether the error suggests an agent that is running, but can't serve us right now. */
function isAgentBusy(error: ApiUnreachable | ApiError): boolean {
  return error instanceof ApiError || error.code === 'broken' || error.code === 'no-answer';
}
