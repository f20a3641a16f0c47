// How a layer above adds a condition to the start of work, besides holding the lock.

import type { LeaseHeldJson, LeaseNotHeldJson } from '../../api-types.ts';

/** `token` is the lock's fencing token, which tells one turn with the lock from the next. */
export interface StartGate {
  /** Why the lock shouldn't be requested or kept now. `token` is null unless this host holds it. */
  whyClosed(
    token: number | null,
  ): Pick<LeaseNotHeldJson, 'reason' | 'cause' | 'isProvisional'> | null;
  /** Whether the work may start. If not, we ask again whenever the cluster state changes. */
  tryPass(token: number): boolean;
  /**
   * Whether the gate has done something that keeps other hosts from starting the work. It then
   * starts here even if the lock is supposed to move.
   */
  isCommitted(token: number): boolean;
  /** The work won't start after all. Calls `release` once another host could start it. */
  undo(token: number, release: () => void): void;
  /** The client has reported the end of its work. Calls `release` once that is on record. */
  finish(token: number, exitCode: number | null, release: () => void): void;
  /** What the grant should say in addition. */
  grantFields(): Partial<LeaseHeldJson>;
  /**
   * `exitCode` is null if the work's program has exited or hung without reporting one. `cause` says
   * why the work was stopped, if we know.
   */
  onEnded(
    turn: { readonly slot: number; readonly token: number },
    exitCode: number | null,
    cause: string | null,
  ): void;
}
