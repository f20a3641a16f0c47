// Tracks how long our cluster has existed. For its first ten minutes a cluster is *young*, and from
// then on it is *established* (R11 in RULES.md). When a young cluster meets an older one with the
// same name and key, its hosts erase their state and join the older cluster. So we must never
// mistake an established cluster for a young one.
//
// Each host counts the age itself, stores it on disk, and adopts any higher age from a member. The
// wall clock only measures how long the agent was down.
//
// We can't use the creation time in the cluster's id, which came from another host's wall clock. A
// timer in memory won't do either, because a restart resets it. Nor can the voters decide on an
// "established" flag, because a host that was down would miss the decision.

import { CLOCK_RESOLUTION_MS } from '../base/pure/timings.ts';

export const ESTABLISHED_AGE_MS = 600_000;

export interface StoredAge {
  readonly ms: number;
  /** This host's Unix time when the cluster had that age. */
  readonly atWallMs: number;
}

export function isEstablished(ageMs: number): boolean {
  return ageMs >= ESTABLISHED_AGE_MS;
}

export class ClusterAge {
  #ageMs: number;
  /** The Unix time at which the age was last advanced, or null if it never was. */
  #atWallMs: number | null;
  #clocksAtLastAdvance: { readonly now: number; readonly bootMs: number } | null = null;

  constructor(stored: StoredAge | null) {
    this.#ageMs = stored?.ms ?? 0;
    this.#atWallMs = stored?.atWallMs ?? null;
  }

  get ms(): number {
    return Math.min(Math.floor(this.#ageMs), ESTABLISHED_AGE_MS);
  }

  get stored(): StoredAge {
    return { ms: this.ms, atWallMs: Math.floor(this.#atWallMs ?? 0) };
  }

  /** Adds the time since the previous call. The first call adds the agent's downtime instead. */
  advance(now: number, bootMs: number, wallMs: number): void {
    if (isEstablished(this.#ageMs)) return;
    const last = this.#clocksAtLastAdvance;
    // The monotonic clock stands still during a suspend, so we also consult the coarser uptime,
    // which keeps running.
    this.#ageMs +=
      last === null
        ? this.#downtimeMs(wallMs)
        : Math.max(now - last.now, bootMs - last.bootMs - CLOCK_RESOLUTION_MS);
    this.#clocksAtLastAdvance = { now, bootMs };
    this.#atWallMs = wallMs;
  }

  /**
   * Returns how long the agent was down. If the wall clock has gone back, we can't tell. We then
   * err on the safe side, and return enough to make the cluster established.
   */
  #downtimeMs(wallMs: number): number {
    const ms = wallMs - (this.#atWallMs ?? wallMs);
    return ms >= 0 ? ms : ESTABLISHED_AGE_MS;
  }

  /** Raises our count to `ms`, an age that another member has reported. */
  raiseTo(ms: number): void {
    this.#ageMs = Math.max(this.#ageMs, ms);
  }
}
