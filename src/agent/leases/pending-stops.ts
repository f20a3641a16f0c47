// Tracks the requests to stop all workloads that the lease registry hasn't confirmed yet (R4).
//
// Each request is answered with `true` once all work is dead. If that takes too long, the request
// is *overdue*. We then answer it with `false`, which raises the event `fence-failed`, and still
// answer with `true` if the work ends later.

import type { MonotonicMs } from '../../quorum/index.ts';

/**
 * How long we wait beyond `stopMs` before a stop is overdue. On a busy host, the report that a
 * command was killed can be slow to arrive, and a false alarm is expensive: operators may reboot a
 * host over `fence-failed`.
 */
const REPORT_GRACE_MS = 1000;

interface PendingStop {
  readonly dueAt: number;
  readonly ended: (areDead: boolean) => void;
  isOverdue: boolean;
}

export class PendingStops {
  #stops: PendingStop[] = [];

  /** When the next stop becomes overdue, or Infinity if none will. */
  get nextDueAt(): number {
    const notOverdue = this.#stops.filter(({ isOverdue }) => !isOverdue);
    return Math.min(...notOverdue.map(({ dueAt }) => dueAt));
  }

  add(now: MonotonicMs, stopMs: number, ended: (areDead: boolean) => void): void {
    this.#stops.push({ dueAt: now + stopMs + REPORT_GRACE_MS, ended, isOverdue: false });
  }

  /**
   * Returns the answers that are due, as functions for the caller to call. If all work is dead,
   * they confirm every stop. Otherwise they report the stops that have just become overdue.
   */
  takeDueAnswers(now: MonotonicMs, isAllWorkDead: boolean): (() => void)[] {
    if (isAllWorkDead) return this.#stops.splice(0).map((stop) => () => stop.ended(true));

    const overdue = this.#stops.filter((stop) => !stop.isOverdue && now >= stop.dueAt);
    for (const stop of overdue) stop.isOverdue = true;
    return overdue.map((stop) => () => stop.ended(false));
  }

  clear(): void {
    this.#stops = [];
  }
}
