// When this host fences itself, the protocol asks the lease registry to stop all work (R4 in
// quorum/RULES.md). This file tracks those requests until we can confirm them.
//
// We answer a request with `true` once all work is dead. If that takes too long, the request is
// *overdue*, and we first answer `false`, which raises the event `fence-failed`.

import type { MonotonicMs } from '../../quorum/index.ts';

/**
 * A stop is overdue after its time limit, `stopMs`, plus this margin. A busy host can be slow to
 * report a kill, and a false `fence-failed` may lead an operator to reboot the host.
 */
const OVERDUE_MARGIN_MS = 1000;

interface PendingStop {
  readonly dueAt: number;
  readonly onEnded: (areDead: boolean) => void;
  isOverdue: boolean;
}

export class PendingStops {
  #stops: PendingStop[] = [];

  /** When the next stop becomes overdue, or Infinity if none will. */
  get nextDueAt(): number {
    const notOverdue = this.#stops.filter(({ isOverdue }) => !isOverdue);
    return Math.min(...notOverdue.map(({ dueAt }) => dueAt));
  }

  add(now: MonotonicMs, stopMs: number, onEnded: (areDead: boolean) => void): void {
    this.#stops.push({ dueAt: now + stopMs + OVERDUE_MARGIN_MS, onEnded, isOverdue: false });
  }

  /**
   * Returns the answers that are due, as functions for the caller to call. If all work is dead,
   * they confirm every stop. Otherwise they report the stops that have just become overdue.
   */
  takeDueAnswers(now: MonotonicMs, isAllWorkDead: boolean): (() => void)[] {
    if (isAllWorkDead) return this.#stops.splice(0).map((stop) => () => stop.onEnded(true));

    const overdue = this.#stops.filter((stop) => !stop.isOverdue && now >= stop.dueAt);
    for (const stop of overdue) stop.isOverdue = true;
    return overdue.map((stop) => () => stop.onEnded(false));
  }

  clear(): void {
    this.#stops = [];
  }
}
