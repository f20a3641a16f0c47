// How long our cluster has existed, up to the ten minutes after which it is established (R11).
//
// A young cluster erases itself when it meets an older one, so we must never take an old cluster
// for a young one. The creation time in its id won't do, because that came from another host's wall
// clock. Neither will a timer in memory, which every restart would reset, or an entry in the cluster
// state, which a host that was down would have missed.
//
// So each host counts for itself, keeps the count on its disk, and adopts any higher one that it
// hears from a member. The wall clock only measures how long the agent was down.

import { CLOCK_RESOLUTION_MS } from '../base/pure/timings.ts';

export const ESTABLISHED_MS = 600_000;

export interface StoredAge {
  readonly ms: number;
  /** This host's Unix time at that age. */
  readonly atWallMs: number;
}

export function isEstablished(ageMs: number): boolean {
  return ageMs >= ESTABLISHED_MS;
}

export class ClusterAge {
  #ms: number;
  /** Null before the first step, if no earlier process has stored an age. */
  #atWallMs: number | null;
  #lastStep: { readonly now: number; readonly bootMs: number } | null = null;

  constructor(stored: StoredAge | null) {
    this.#ms = stored?.ms ?? 0;
    this.#atWallMs = stored?.atWallMs ?? null;
  }

  get ms(): number {
    return Math.min(Math.floor(this.#ms), ESTABLISHED_MS);
  }

  get stored(): StoredAge {
    return { ms: this.ms, atWallMs: Math.floor(this.#atWallMs ?? 0) };
  }

  /** Runs at the start of every step. */
  advance(now: number, bootMs: number, wallMs: number): void {
    if (isEstablished(this.#ms)) return;
    const last = this.#lastStep;
    // `bootMs` is coarse, but it keeps running during a suspend.
    this.#ms +=
      last === null
        ? this.#downtimeMs(wallMs)
        : Math.max(now - last.now, bootMs - last.bootMs - CLOCK_RESOLUTION_MS);
    this.#lastStep = { now, bootMs };
    this.#atWallMs = wallMs;
  }

  /** If the wall clock has gone back, we can't tell how long we were down, so we assume long. */
  #downtimeMs(wallMs: number): number {
    const ms = wallMs - (this.#atWallMs ?? wallMs);
    return ms >= 0 ? ms : ESTABLISHED_MS;
  }

  /** Another member has counted this far. */
  raiseTo(ms: number): void {
    this.#ms = Math.max(this.#ms, ms);
  }
}
