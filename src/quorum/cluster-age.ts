// Tracks how long our cluster has existed. For its first ten minutes a cluster is *young*, and from
// then on it is *established* (R11 in RULES.md).
//
// A young cluster erases itself when it meets an older one, so we must never mistake an established
// cluster for a young one. That rules out the simple ways to tell the age. The creation time in the
// cluster's id came from another host's wall clock. A timer in memory would be reset by every
// restart. And if the cluster state recorded the fact, a host that was down would miss it.
//
// So each host counts for itself, keeps the count on its disk, and adopts any higher count that it
// hears from a member. The wall clock only measures how long the agent was down.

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
  /** The Unix time at which we last advanced the age, or null if no process has done so yet. */
  #atWallMs: number | null;
  #lastStep: { readonly now: number; readonly bootMs: number } | null = null;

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

  /** Adds the time since the last step, or on the first call, the time that the agent was down. */
  advance(now: number, bootMs: number, wallMs: number): void {
    if (isEstablished(this.#ageMs)) return;
    const last = this.#lastStep;
    // `now` stands still during a suspend, so we also consult the coarser `bootMs`, which doesn't.
    this.#ageMs +=
      last === null
        ? this.#downtimeMs(wallMs)
        : Math.max(now - last.now, bootMs - last.bootMs - CLOCK_RESOLUTION_MS);
    this.#lastStep = { now, bootMs };
    this.#atWallMs = wallMs;
  }

  /**
   * Returns how long the agent was down. If the wall clock has gone back, we can't tell, so we
   * assume that the cluster has become established.
   */
  #downtimeMs(wallMs: number): number {
    const ms = wallMs - (this.#atWallMs ?? wallMs);
    return ms >= 0 ? ms : ESTABLISHED_MS;
  }

  /** Adopts the age that another member has counted, if it is higher than ours. */
  raiseTo(ms: number): void {
    this.#ageMs = Math.max(this.#ageMs, ms);
  }
}
