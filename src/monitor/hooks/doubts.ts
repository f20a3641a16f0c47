// Keeps a restart from passing for a repair.
//
// Suppose that a tag's check is failing on host A, and A restarts. The problem vanishes with the old
// agent, and the new one needs a while to find it again. Without this file, host B would say that
// all is well in between.
//
// So a problem is *in doubt* if it vanishes within a minute of the time at which some host stops or
// starts, and it stays in doubt until that host's restart is over. We don't ask whether that host
// has anything to do with the problem, because many problems involve several hosts or name none.

import { RESTART_MS, WARM_UP_MS } from '../problems/problem-kinds.ts';
import type { Situation } from './alert-content.ts';

/** A host that stops or starts this close to the end of a problem may be the reason for it. */
const COINCIDENCE_MS = 60_000;
/** A doubt lasts no longer than one slow restart, even if a host restarts again and again. */
const DOUBT_MS_MAX = RESTART_MS + WARM_UP_MS;
/** When we begin to watch, we can't know what has just vanished. This key stands for all of it. */
const ANY_PROBLEM = '*';

interface Doubt {
  readonly vanishedAtMs: number;
  /** The hosts that may yet bring the problem back. */
  readonly hosts: ReadonlySet<string>;
}

export class Doubts {
  /** By the key of the problem (alert-content.ts). One without hosts may still get some. */
  readonly #byKey = new Map<string, Doubt>();
  #previousKeys: ReadonlySet<string> = new Set([ANY_PROBLEM]);

  /** Whether any problem is in doubt. */
  get hasAny(): boolean {
    return [...this.#byKey.values()].some(({ hosts }) => hosts.size > 0);
  }

  has(key: string): boolean {
    return [key, ANY_PROBLEM].some((key) => (this.#byKey.get(key)?.hosts.size ?? 0) > 0);
  }

  /** Call this at each poll, with the keys of the current problems that are worth an alert. */
  update(keys: ReadonlySet<string>, { nowMs, restartingHosts }: Situation): void {
    for (const key of this.#previousKeys) {
      this.#byKey.set(key, { vanishedAtMs: nowMs, hosts: new Set() });
    }
    for (const key of keys) this.#byKey.delete(key);
    this.#previousKeys = keys;
    if (this.#byKey.size === 0) return;

    const restarting = restartingHosts();
    for (const [key, { vanishedAtMs, hosts: before }] of this.#byKey) {
      const ageMs = nowMs - vanishedAtMs;
      const isNew = ageMs < COINCIDENCE_MS;
      const hosts = restarting
        .filter(({ name, ms }) => before.has(name) || (isNew && ms < COINCIDENCE_MS))
        .map(({ name }) => name);
      const isSettled = (hosts.length === 0 && !isNew) || ageMs >= DOUBT_MS_MAX;
      if (isSettled) this.#byKey.delete(key);
      else this.#byKey.set(key, { vanishedAtMs, hosts: new Set(hosts) });
    }
  }
}
