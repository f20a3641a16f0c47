// Requests to stop the workloads that we haven't been able to confirm yet (R4).
//
// Each is answered with `true` once all work is dead. If that takes too long, it is first answered
// with `false`, which raises `fence-failed`, and keeps waiting for its `true`.

import type { MonotonicMs } from '../../quorum/index.ts';

/**
 * Extra time for a late report. On a busy host, news of a killed command can be slow to arrive, and
 * a false alarm is expensive: operators may reboot a host over `fence-failed`.
 */
const REPORT_GRACE_MS = 1000;

interface PendingStop {
  readonly dueAt: number;
  readonly ended: (areDead: boolean) => void;
  isOverdue: boolean;
}

export class PendingStops {
  #stops: PendingStop[] = [];

  /** When the next stop becomes overdue, or infinity. */
  get nextDueAt(): number {
    const onTime = this.#stops.filter(({ isOverdue }) => !isOverdue);
    return Math.min(...onTime.map(({ dueAt }) => dueAt));
  }

  add(now: MonotonicMs, stopMs: number, ended: (areDead: boolean) => void): void {
    this.#stops.push({ dueAt: now + stopMs + REPORT_GRACE_MS, ended, isOverdue: false });
  }

  /** Returns the answers that are due, for the caller to deliver. */
  takeDue(now: MonotonicMs, isAllWorkDead: boolean): (() => void)[] {
    if (isAllWorkDead) return this.#stops.splice(0).map((stop) => () => stop.ended(true));

    const overdue = this.#stops.filter((stop) => !stop.isOverdue && now >= stop.dueAt);
    for (const stop of overdue) stop.isOverdue = true;
    return overdue.map((stop) => () => stop.ended(false));
  }

  clear(): void {
    this.#stops = [];
  }
}
