// What happens between obtaining a lock and releasing it.
//
// Work that lost its lock must never look like a success. Suppose a
// callback on host A sees its signal abort, skips its remaining writes, and returns normally. If
// `request()` resolved, the caller would believe that the work was done. So it rejects whenever the
// signal has aborted, whatever the callback returned.
//
// The reverse matters too. If a planned stop aborted the signal at once, a payment that finishes a
// moment later would look like a failure, and its caller would repeat it. So the callback of
// `request()`, like a scheduled job, first gets time to finish (`finishMsOf`).

import { setMaxListeners } from 'node:events';
import { clearTimeout, setTimeout } from '../../base/real-timers.ts';
import { INTERRUPTED } from '../../jobs/period.ts';
import { type AcquiredLock, type Lock, LockError, type LockErrorCode } from '../cluster.ts';
import type { ObtainedLock } from './lock-source.ts';
import { ownLocks } from './self-deadlock.ts';

export interface Work<T> {
  readonly callback: (lock: Lock) => T | PromiseLike<T>;
  /** Asks the work to stop, which aborts the lock's signal. */
  readonly stopWork: AbortSignal;
  /** Null for the work of `hold`, which only ends when it is told to. */
  readonly task: Task | null;
}

/** Work that ends by itself: a request or a job. It may request further locks. */
interface Task {
  /** How long it may go on undisturbed after `stopWork`. */
  readonly finishMs: number;
  /** The caller's signal, which may belong to an outer lock. */
  readonly outerSignal?: AbortSignal | undefined;
}

/** Runs the callback, and releases the lock once it has returned. */
export async function runHolding<T>(obtained: ObtainedLock, work: Work<T>): Promise<T> {
  const { callback, stopWork, task } = work;
  const { signal } = obtained;
  const lock = publicLock(obtained);
  const stopAborting = abortAfterStop(stopWork, obtained, task?.finishMs);
  abortWithOuterLock(task?.outerSignal, obtained);
  if (task !== null) outerSignals.add(signal);

  let exitCode = 1;
  try {
    // Another lock's callback may have blocked the event loop since we obtained this one.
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
    if (signal.aborted) exitCode = INTERRUPTED;
    const isOverrun = cause instanceof LockError && cause.code === 'overrun';
    if (!signal.aborted || cause === signal.reason || isOverrun) throw cause;
    // The callback probably failed because of the abort, so lead with that.
    const { code, message, hint } = signal.reason as LockError;
    throw new LockError(code, message, hint, { cause });
  } finally {
    stopAborting();
    outerSignals.delete(signal);
    await release(obtained, exitCode);
  }
}

/** Implements `acquire`, whose caller releases the lock. `onEnd` is called after that. */
export function acquiredLock(
  obtained: ObtainedLock,
  stop: AbortSignal,
  onEnd: () => void,
): AcquiredLock {
  const stopAborting = abortAfterStop(stop, obtained);
  let released: Promise<void> | null = null;
  const releaseOnce = (): Promise<void> => {
    released ??= (async () => {
      stopAborting();
      await release(obtained, null);
      onEnd();
    })();
    return released;
  };
  return { ...publicLock(obtained), release: releaseOnce, [Symbol.asyncDispose]: releaseOnce };
}

/** The signals of running jobs and requests. A planned stop gives those time before it aborts them. */
const outerSignals = new WeakSet<AbortSignal>();

/**
 * A request that is given such a signal is part of that work, and is aborted along with it.
 * Otherwise a job that only watches its inner lock would carry on beside the next holder.
 */
export function abortWithOuterLock(signal: AbortSignal | undefined, inner: ObtainedLock): void {
  if (signal === undefined || !outerSignals.has(signal) || inner.signal.aborted) return;
  const abort = (): void => {
    if (outerSignals.has(signal)) inner.abort(signal.reason);
  };
  if (signal.aborted) return abort();
  setMaxListeners(0, signal);
  signal.addEventListener('abort', abort);
  inner.signal.addEventListener('abort', () => signal.removeEventListener('abort', abort));
}

/**
 * Aborts the lock's signal `finishMs` after `stop` aborts, until the returned function is called. If
 * `stop` has aborted already, the work hasn't begun, and gets no time.
 */
function abortAfterStop(stop: AbortSignal, obtained: ObtainedLock, finishMs = 0): () => void {
  let timer: NodeJS.Timeout | undefined;
  const end = (): void => obtained.abort(stoppedError(obtained.name));
  const onStop = (): void => {
    if (finishMs === 0) end();
    else timer = setTimeout(end, finishMs);
  };
  if (stop.aborted) end();
  stop.addEventListener('abort', onStop);
  return () => {
    clearTimeout(timer);
    stop.removeEventListener('abort', onStop);
  };
}

/** Aborts the signal first, so that a timer that the work left behind doesn't outlive the lock. */
async function release(obtained: ObtainedLock, exitCode: number | null): Promise<void> {
  ownLocks.delete(obtained);
  obtained.abort(
    new LockError(
      'closed',
      `the lock ${obtained.name} has been released`,
      'await all work while you hold the lock; to keep a timer running, await lock.lost and then stop it',
    ),
  );
  await obtained.giveBack(exitCode);
}

function publicLock(obtained: ObtainedLock): Lock {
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

/** Whether the work, or the wait for its lock, ended only because the program stopped it. */
export function hasStopped(error: unknown, stop: AbortSignal): boolean {
  return stop.aborted && (error === stop.reason || isInterruption(error, 'closed'));
}

/** Whether the callback ended only because its signal aborted, with no error of its own. */
export function isInterruption(error: unknown, code: LockErrorCode): boolean {
  if (!(error instanceof LockError) || error.code !== code) return false;
  // Each of several nested locks wraps the error once more.
  if (isInterruption(error.cause, code)) return true;
  // The second name is the one that axios uses.
  const name = (error.cause as Error | null | undefined)?.name;
  return error.cause === undefined || name === 'AbortError' || name === 'CanceledError';
}
