// Runs a program's work under a lock that it has obtained, and releases the lock afterward.
//
// Interrupted work must never look like a success. A callback may see its signal abort, skip its
// remaining writes, and return normally. So `request()` rejects if the signal aborted before the
// callback returned.
//
// Nor should we interrupt work that is about to succeed. If `close()` aborted the signal at once,
// `request()` would reject for a payment that completes a moment later, and the caller would pay
// again. So in a *planned stop*, such as `close()` or a move of the lock, requests and jobs first
// get time to finish (`Task.finishMs`).

import { setMaxListeners } from 'node:events';
import { clearTimeout, setTimeout } from '../../base/real-timers.ts';
import { INTERRUPTED_EXIT_CODE } from '../../jobs/period.ts';
import { type AcquiredLock, type Lock, LockError, type LockErrorCode } from '../cluster.ts';
import type { ObtainedLock } from './lock-source.ts';
import { obtainedLocks } from './self-deadlock.ts';

export interface Work<T> {
  readonly callback: (lock: Lock) => T | PromiseLike<T>;
  /** Aborts when the program wants the work to stop. We then abort the lock's signal. */
  readonly stopWork: AbortSignal;
  /** The settings of a request or a job. Null for `hold`, whose work gets no time to finish. */
  readonly task: Task | null;
}

/** The settings of work that ends by itself: a request or a job. */
interface Task {
  /** How long the work may continue after `stopWork` aborts, before we abort the lock's signal. */
  readonly finishMs: number;
  /** The signal passed with the request. It may be an outer lock's (see `abortWithOuterLock`). */
  readonly outerSignal?: AbortSignal | undefined;
}

/**
 * Runs the callback, releases the lock, and returns the callback's result. Rejects if the callback
 * throws, or if the lock's signal aborted before it returned.
 */
export async function runUnderLock<T>(obtained: ObtainedLock, work: Work<T>): Promise<T> {
  const { callback, stopWork, task } = work;
  const { signal } = obtained;
  const lock = toPublicLock(obtained);
  const cancelAbort = abortAfterStop(stopWork, obtained, task?.finishMs);
  abortWithOuterLock(task?.outerSignal, obtained);
  if (task !== null) linkableSignals.add(signal);

  let exitCode = 1;
  try {
    // Another lock's callback may have blocked the event loop since we obtained this lock, so the
    // lease may have expired unnoticed.
    obtained.checkLease();
    signal.throwIfAborted();
    const running = callback(lock);
    const result = await (obtained.overrun === undefined
      ? running
      : Promise.race([running, obtained.overrun]));
    // An interrupted callback must not look like a successful one.
    obtained.checkLease();
    signal.throwIfAborted();
    exitCode = 0;
    return result;
  } catch (cause) {
    obtained.checkLease();
    if (signal.aborted) exitCode = INTERRUPTED_EXIT_CODE;
    const isOverrun = cause instanceof LockError && cause.code === 'overrun';
    if (!signal.aborted || cause === signal.reason || isOverrun) throw cause;
    // The callback probably failed because of the abort. Throw the abort's reason, and attach the
    // callback's error as `cause`.
    const { code, message, hint } = signal.reason as LockError;
    throw new LockError(code, message, hint, { cause });
  } finally {
    cancelAbort();
    linkableSignals.delete(signal);
    await release(obtained, exitCode);
  }
}

/** Builds the lock that `acquire` returns. `onEnd` is called once the program has released it. */
export function toAcquiredLock(
  obtained: ObtainedLock,
  stop: AbortSignal,
  onEnd: () => void,
): AcquiredLock {
  const cancelAbort = abortAfterStop(stop, obtained);
  let released: Promise<void> | null = null;
  const releaseOnce = (): Promise<void> => {
    released ??= (async () => {
      cancelAbort();
      await release(obtained, null);
      onEnd();
    })();
    return released;
  };
  return { ...toPublicLock(obtained), release: releaseOnce, [Symbol.asyncDispose]: releaseOnce };
}

/**
 * The lock signals of running jobs and `request` callbacks. Only these can abort a nested lock
 * (`abortWithOuterLock`). The signals of `hold` and `acquire` are left out: a planned stop aborts
 * them at once, so nested work would get no time to finish.
 */
const linkableSignals = new WeakSet<AbortSignal>();

/**
 * Makes `inner` abort along with `signal`, if `signal` belongs to the lock of a running job or
 * request.
 *
 * Suppose a job requests a second, inner lock, and passes its own lock's signal with the request.
 * It then watches only the inner lock's signal. Without this link, the job would miss the loss of
 * its own lock, and run alongside the next holder.
 */
export function abortWithOuterLock(signal: AbortSignal | undefined, inner: ObtainedLock): void {
  if (signal === undefined || !linkableSignals.has(signal) || inner.signal.aborted) return;
  const abort = (): void => {
    if (linkableSignals.has(signal)) inner.abort(signal.reason);
  };
  if (signal.aborted) return abort();
  setMaxListeners(0, signal);
  signal.addEventListener('abort', abort);
  inner.signal.addEventListener('abort', () => signal.removeEventListener('abort', abort));
}

/**
 * Aborts the lock's signal `finishMs` after `stop` aborts. Returns a function that cancels this. If
 * `stop` has already aborted, we don't wait, since no work has started yet.
 */
function abortAfterStop(stop: AbortSignal, obtained: ObtainedLock, finishMs = 0): () => void {
  let timer: NodeJS.Timeout | undefined;
  const abortLock = (): void => obtained.abort(stoppedError(obtained.name));
  const onStop = (): void => {
    if (finishMs === 0) abortLock();
    else timer = setTimeout(abortLock, finishMs);
  };
  if (stop.aborted) abortLock();
  stop.addEventListener('abort', onStop);
  return () => {
    clearTimeout(timer);
    stop.removeEventListener('abort', onStop);
  };
}

/**
 * Aborts the lock's signal, and then releases the lock. The work may have left something running,
 * such as a timer, which must be told to stop before another host gets the lock.
 */
async function release(obtained: ObtainedLock, exitCode: number | null): Promise<void> {
  obtainedLocks.delete(obtained);
  obtained.abort(
    new LockError(
      'closed',
      `the lock ${obtained.name} has been released`,
      'await all work while you hold the lock; to keep a timer running, await lock.lost and then stop it',
    ),
  );
  await obtained.release(exitCode);
}

/** Returns the `Lock` that the program sees, without our internal methods. */
function toPublicLock(obtained: ObtainedLock): Lock {
  const { name, token, slot, lastTick, signal } = obtained;
  const lost = new Promise<LockError>((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener('abort', () => resolve(signal.reason));
  });
  return { name, token, slot, lastTick, signal, lost, remainingMs: () => obtained.remainingMs() };
}

function stoppedError(name: string): LockError {
  return new LockError(
    'closed',
    `the program is stopping its work under the lock ${name}`,
    'return from the callback, or call release() after acquire(); the lock is kept until then',
  );
}

/** Whether `error` only says that `stop` ended the work, or the wait for its lock. */
export function isCausedByStop(error: unknown, stop: AbortSignal): boolean {
  return stop.aborted && (error === stop.reason || isInterruption(error, 'closed'));
}

/**
 * Whether `error` means nothing more than that the lock's signal aborted with `code`. Returns false
 * if the callback also threw an error of its own, other than an abort error.
 */
export function isInterruption(error: unknown, code: LockErrorCode): boolean {
  if (!(error instanceof LockError) || error.code !== code) return false;
  // Each of several nested locks wraps the error once more.
  if (isInterruption(error.cause, code)) return true;
  // `CanceledError` is what axios throws when its signal aborts.
  const name = (error.cause as Error | null | undefined)?.name;
  return error.cause === undefined || name === 'AbortError' || name === 'CanceledError';
}
