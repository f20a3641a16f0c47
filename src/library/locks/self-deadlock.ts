// Warns a program that seems to be waiting for itself.
//
// Locks aren't reentrant. A callback that awaits a request for its own lock hangs forever, and
// keeps the lock from all other hosts. We can only warn, because we can't tell which code awaits a
// request. The request may come from an unrelated handler, which will get the lock once the
// callback returns.

import { clearTimeout, setTimeout } from '../../base/real-timers.ts';

const WARN_AFTER_MS = 5000;

/** The locks that this thread has obtained and not yet released. */
export const obtainedLocks = new Set<{ readonly name: string }>();
/**
 * The held locks that we have already warned about, so that a thousand requests behind one slow
 * callback get a single warning.
 */
const reportedLocks = new WeakSet<object>();

/**
 * Warns after `WARN_AFTER_MS` if this thread has held all slots of the lock for that whole time,
 * unless we have already warned about these locks. Call this when a request starts to wait, and
 * call the returned function when the wait is over.
 */
export function watchForSelfDeadlock(name: string, slots: number): () => void {
  const heldLocks = [...obtainedLocks].filter((lock) => lock.name === name);
  if (heldLocks.length < slots) return () => {};

  const timer = setTimeout(() => {
    if (heldLocks.some((lock) => !obtainedLocks.has(lock) || reportedLocks.has(lock))) return;
    for (const lock of heldLocks) reportedLocks.add(lock);
    process.emitWarning(
      `the program has waited ${WARN_AFTER_MS / 1000} s for the lock ${name}, which it holds itself`,
      {
        code: 'QUORATE_SELF_WAIT',
        detail:
          'if the holder awaits this request, that is a deadlock: do the work without requesting the lock again',
      },
    );
  }, WARN_AFTER_MS);
  return () => clearTimeout(timer);
}
