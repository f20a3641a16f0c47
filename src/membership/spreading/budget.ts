// Limits the extra traffic that an agent sends when something goes wrong (R14 in quorum/RULES.md).
//
// Suppose the network is down for two seconds. Every host retries and probes, and when the network
// is back, hosts with little CPU fall behind. Their answers are late, so everybody retries again,
// and the outage outlives its cause: a metastable failure (Bronson et al., 2021).
//
// So retries, probes and the like wait for a budget, as in Finagle and gRPC. Regular messages and
// their answers always go out. The budget is a token bucket that can be overdrawn: a whole batch
// goes out at once, and the next one waits until the debt is repaid.

import { asMonotonic, LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Timings } from '../../base/pure/timings.ts';

/**
 * A round trip is healthy if it takes at most a tenth of `Timings.baseIntervalMs`, or 50 ms if that
 * is more. A slower one suggests that a host is short of CPU.
 */
const HEALTHY_ROUND_TRIP = { baseIntervals: 0.1, minMs: 50 };

/** The refill rate and the capacity of a budget. */
export interface Allowance {
  readonly perSecond: number;
  readonly burst: number;
}

export class Budget {
  readonly #allowance: () => Allowance;
  readonly #debtMax: number;
  /** The balance after we last spent something, and the allowance at that time. */
  #lastSpend = { at: LONG_AGO, balance: 0, perSecond: 1, burst: 0 };

  /** Any debt beyond `debtMax` is forgiven. */
  constructor(allowance: () => Allowance, debtMax = Number.POSITIVE_INFINITY) {
    this.#allowance = allowance;
    this.#debtMax = debtMax;
  }

  /** When the budget is no longer overdrawn. */
  get readyAt(): MonotonicMs {
    return this.#timeOfBalance(0);
  }

  isReady(now: MonotonicMs): boolean {
    return now >= this.readyAt;
  }

  /** Deducts `cost`, even if the budget is already overdrawn. */
  spend(cost: number, now: MonotonicMs): void {
    const { at, balance, perSecond } = this.#lastSpend;
    const allowance = this.#allowance();
    const refilledBalance = Math.min(balance + (perSecond * (now - at)) / 1000, allowance.burst);
    this.#lastSpend = {
      at: now,
      balance: Math.max(refilledBalance - cost, -this.#debtMax),
      ...allowance,
    };
  }

  /** Whether at least half of the burst is available. */
  hasSpare(now: MonotonicMs): boolean {
    return now >= this.#timeOfBalance(this.#lastSpend.burst / 2);
  }

  /** Pays for something optional if `hasSpare` is true. Returns whether it paid. */
  trySpend(cost: number, now: MonotonicMs): boolean {
    if (!this.hasSpare(now)) return false;
    this.spend(cost, now);
    return true;
  }

  /** Returns the time at which the balance reaches `target`, if we spend nothing more. */
  #timeOfBalance(target: number): MonotonicMs {
    const { at, balance, perSecond } = this.#lastSpend;
    return asMonotonic(at + (1000 * (target - balance)) / perSecond);
  }
}

/**
 * Returns the fraction of its allowance that an agent may use. As in Lifeguard (Dadgar et al.,
 * 2018), an agent sends less when answers are late. Lost packets don't lower the fraction, since
 * loss calls for more retries.
 */
export function allowanceFactor(roundTripMs: number, { baseIntervalMs }: Timings): number {
  const { baseIntervals, minMs } = HEALTHY_ROUND_TRIP;
  return Math.min(1, Math.max(baseIntervals * baseIntervalMs, minMs) / roundTripMs);
}
