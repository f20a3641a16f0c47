// Checks a lock's name, and requests the lock from a `LockSource`. If the program has to wait, this
// file tells it why: through `onWait`, in warnings, and in the error after a timeout.

import { isInternalLock, LOCK_NAME, LOCK_NAME_RULE } from '../../api-types.ts';
import { escapeText } from '../../base/escape.ts';
import type { ApiError, ApiUnreachable } from '../../client/http-client.ts';
import { LockError, type LockOptions, type LockWait } from '../cluster.ts';
import type { LockSource, ObtainOptions, ObtainResult } from './lock-source.ts';
import { obtainedLocks, watchForSelfDeadlock } from './self-deadlock.ts';

const REPEAT_WARNING_AFTER_MS = 10_000;

/**
 * Like `ObtainOptions`, except that `onWait` is the program's own callback, and `onTrouble` is
 * optional. Without `onTrouble`, we print warnings.
 */
export type RequestOptions = Omit<ObtainOptions, 'onWait' | 'onTrouble'> &
  Pick<LockOptions, 'onWait'> &
  Partial<Pick<ObtainOptions, 'onTrouble'>>;

export class LockRequester {
  readonly #source: LockSource;
  #lastWarning = { message: '', atMs: 0 };

  constructor(source: LockSource) {
    this.#source = source;
  }

  /** Throws if the name isn't allowed, or this program can't hold locks with these options. */
  check(name: string, { overrun }: LockOptions): void {
    this.#source.check({ overrun });
    if (!LOCK_NAME.test(name)) {
      const hint = `names appear in URLs and shell commands, so use ${LOCK_NAME_RULE}; hash any other key`;
      throw new LockError(
        'invalid-name',
        `${JSON.stringify(name)} is not a valid name for a lock`,
        hint,
      );
    }
    if (isInternalLock(name)) {
      const message = `the name ${name} begins with a colon, which marks the library's own locks`;
      throw new LockError('invalid-name', message, 'choose another name');
    }
    if (name === 'leader') {
      const hint =
        'choose another name; to run a command on the leader, use `quorate run --leader`';
      throw new LockError('invalid-name', 'the lock leader always belongs to the leader', hint);
    }
  }

  /**
   * Waits until the lock is obtained or turns out to be unavailable. Rejects if `waitSignal`
   * cancels the wait. A timeout becomes a `LockError` that says what we were waiting for.
   */
  async obtain(
    name: string,
    { onWait, onTrouble = (error) => this.#warnThrottled(name, error), ...options }: RequestOptions,
    waitSignal: AbortSignal,
  ): Promise<ObtainResult> {
    this.check(name, options);
    waitSignal.throwIfAborted();

    let waitReason = 'the local agent has not answered yet';
    const recordWait = ({ reason, holder }: LockWait, isBrief: boolean): void => {
      waitReason = reason;
      try {
        if (!isBrief) onWait?.({ reason: escapeText(reason), holder });
      } catch (thrown) {
        // Don't rethrow: lock-queue.ts notifies all requests for this lock in one loop, so an error
        // would keep the remaining requests from being notified.
        process.emitWarning(`onWait for the lock ${name} failed: ${thrown}`, {
          code: 'QUORATE_WORK_FAILED',
        });
      }
    };
    const stopWatching = watchForSelfDeadlock(name, options.slots ?? 1);
    try {
      const allOptions = { ...options, onWait: recordWait, onTrouble };
      const result = await this.#source.obtain(name, allOptions, waitSignal);
      if (result.kind === 'obtained') obtainedLocks.add(result.lock);
      return result;
    } catch (error) {
      const isTimeout =
        error === waitSignal.reason && (error as Error | null)?.name === 'TimeoutError';
      if (!isTimeout) throw error;
      throw new LockError(
        'timeout',
        `timed out waiting for the lock ${name}: ${waitReason}`,
        `to see why: quorate status ${name}`,
        { cause: error },
      );
    } finally {
      stopWatching();
    }
  }

  /**
   * Warns that we are waiting, unless we have just warned of the same error. A server that starts
   * before its agent would otherwise print a warning for every request.
   */
  #warnThrottled(name: string, error: ApiUnreachable | ApiError): void {
    const { message, atMs } = this.#lastWarning;
    if (error.message === message && performance.now() < atMs + REPEAT_WARNING_AFTER_MS) return;
    this.#lastWarning = { message: error.message, atMs: performance.now() };
    warnOfWait(name, error);
  }
}

/** Prints a warning that the request for this lock is waiting, and why. */
export function warnOfWait(name: string, { message, hint }: ApiUnreachable | ApiError): void {
  process.emitWarning(`the program is waiting for the lock ${name}: ${message}`, {
    code: 'QUORATE_WAITS',
    detail: hint,
  });
}
