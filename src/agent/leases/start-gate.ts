// A *gate* adds a condition for starting work, besides holding the lock.
//
// Periodic jobs use a gate to run at most once per period (jobs/periodic-jobs.ts). The gate is
// *closed* if the job may not start, usually because it has already run in this period. An open
// gate *commits* to the work by writing the period into the cluster state. The work starts once
// that write has succeeded.

import type { LeaseHeldJson, LeaseNotHeldJson } from '../../api-types.ts';

/** In all methods, `token` is the lock's fencing token. */
export interface StartGate {
  /**
   * Returns why the lock shouldn't be requested or kept now, or null if the gate is open. `token`
   * is null unless this host holds the lock.
   */
  whyClosed(
    token: number | null,
  ): Pick<LeaseNotHeldJson, 'reason' | 'cause' | 'isProvisional'> | null;
  /**
   * Commits to the work if that hasn't happened yet, and returns whether the work may start. After
   * a false result, the registry asks again whenever the cluster state changes.
   */
  tryPass(token: number): boolean;
  /**
   * Returns whether the gate has committed to the work, or is doing so. Other hosts then won't
   * start the work, so we start it here even if the lock is supposed to move.
   */
  isCommitted(token: number): boolean;
  /**
   * Takes back the commitment, because the work won't start after all. Then it calls `release`,
   * whether or not the commitment could be taken back.
   */
  undo(token: number, release: () => void): void;
  /** Records the result that the client has reported for its work, and then calls `release`. */
  finish(token: number, exitCode: number | null, release: () => void): void;
  /** Returns further fields for the `grant` message. */
  grantFields(): Partial<LeaseHeldJson>;
  /**
   * Called when the work has ended. `exitCode` is null if the work's program has exited or hung
   * without reporting one. `cause` says why the work was stopped, if we know.
   */
  onEnded(
    grant: { readonly slot: number; readonly token: number },
    exitCode: number | null,
    cause: string | null,
  ): void;
}
