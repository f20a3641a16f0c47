// Tracks how long our cluster has existed. For its first ten minutes a cluster is *young*, and from
// then on it is *established* (R11 in RULES.md). A young cluster erases itself when it meets an
// older one, so we must never mistake an established cluster for a young one.
//
// Each host counts the age itself, stores it on disk, and adopts any higher age from a member. The
// wall clock only measures how long the agent was down. The simpler ways are unsafe:
//
// - The creation time in the cluster's id came from another host's wall clock.
// - A timer in memory would be reset by every restart.
// - A host that was down would miss an "established" flag in the cluster state.

import { CLOCK_RESOLUTION_MS } from '../base/pure/timings.ts';

export const ESTABLISHED_MS = 600_000;

export interface StoredAge {
  readonly ms: number;
  /** This host's Unix time when the cluster had that age. */
  readonly atWallMs: number;
}

export function isEstablished(ageMs: number): boolean {
  return ageMs >= ESTABLISHED_MS;
}

export class ClusterAge {
  #ageMs: number;
  /** The Unix time at which the age was last advanced, or null if it never was. */
  #atWallMs: number | null;
  #lastAdvance: { readonly now: number; readonly bootMs: number } | null = null;

  constructor(stored: StoredAge | null) {
    this.#ageMs = stored?.ms ?? 0;
    this.#atWallMs = stored?.atWallMs ?? null;
  }

  get ms(): number {
    return Math.min(Math.floor(this.#ageMs), ESTABLISHED_MS);
  }

  get stored(): StoredAge {
    return { ms: this.ms, atWallMs: Math.floor(this.#atWallMs ?? 0) };
  }

  /** Adds the time since the previous call. The first call adds the agent's downtime instead. */
  advance(now: number, bootMs: number, wallMs: number): void {
    if (isEstablished(this.#ageMs)) return;
    const last = this.#lastAdvance;
    // `now` stands still during a suspend, so we also consult the coarser `bootMs`, which doesn't.
    this.#ageMs +=
      last === null
        ? this.#downtimeMs(wallMs)
        : Math.max(now - last.now, bootMs - last.bootMs - CLOCK_RESOLUTION_MS);
    this.#lastAdvance = { now, bootMs };
    this.#atWallMs = wallMs;
  }

  /**
   * Returns how long the agent was down. If the wall clock has gone back, we can't tell, and return
   * enough to make the cluster established.
   */
  #downtimeMs(wallMs: number): number {
    const ms = wallMs - (this.#atWallMs ?? wallMs);
    return ms >= 0 ? ms : ESTABLISHED_MS;
  }

  /** Raises our count to `ms`, an age that another member has reported. */
  raiseTo(ms: number): void {
    this.#ageMs = Math.max(this.#ageMs, ms);
  }
}
