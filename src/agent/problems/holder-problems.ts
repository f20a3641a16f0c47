// Reports programs that hold a lock but have stopped renewing it.
//
// Suppose a program is stuck in an endless loop. Its agent doesn't release the lock, because the
// program could resume at any moment (R4 in quorum/RULES.md). So no other host takes over, and only
// a person can tell whether the program should be killed.

import { pidOf } from '../../base/process-id.ts';
import type { Problem } from '../context.ts';
import type { ProgramHolder } from '../leases/registry.ts';

/** How long a program may be silent before we report it, in multiples of the lease's length. */
const SILENT_LEASES_MAX = 3;

/** Returns a problem for each of `holders` that has not renewed its lock for too long. */
export function holderProblems(holders: readonly ProgramHolder[], leaseMs: number): Problem[] {
  return holders
    .filter(({ silentMs }) => silentMs >= SILENT_LEASES_MAX * leaseMs)
    .map(({ lock, process, silentMs }) => {
      const pid = pidOf(process);
      const who = pid === null ? 'a program' : `process ${pid}`;
      const remedy = pid === null ? 'restart that program, or its container' : `kill -9 ${pid}`;
      return {
        code: 'holder-unresponsive',
        subject: lock,
        message:
          `${who} holds the lock ${lock}, but has not renewed it for ` +
          `${Math.floor(silentMs / 1000)} s: it is blocked or paused, and keeps the lock meanwhile`,
        hint: `if it is hung, free the lock on that host: ${remedy}`,
      };
    });
}
