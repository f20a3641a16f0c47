// Keeps alerts from mistaking a restart for a repair.
//
// Suppose that a health check is failing on host A, and A restarts. The problem vanishes with the
// old agent, and the new one needs a while to find it again. In between, host B must not say that
// all is well.
//
// So a repair is *unconfirmed* if the problem vanishes within a minute of any host stopping or
// starting. It stays so until that restart is over. We consider the restarts of all hosts, not just
// of the host that had the problem, because many problems involve several hosts or name no host.

import { REBOOT_MS, WARM_UP_MS } from '../problems/problem-kinds.ts';
import type { Situation } from './alert-content.ts';

/**
 * If a host stops or starts within this time of a problem vanishing, the restart may be the cause.
 */
const COINCIDENCE_MS = 60_000;
/** We wait no longer than one slow restart, even if a host restarts again and again. */
const UNCONFIRMED_MS_MAX = REBOOT_MS + WARM_UP_MS;
/**
 * A key that matches any problem. A new agent can't know which problems vanished just before it
 * started, so it assumes that all of them did.
 */
const ANY_PROBLEM = '*';

interface VanishedProblem {
  readonly vanishedAtMs: number;
  /**
   * The restarting hosts that may bring the problem back. If this is empty, we believe the
   * repair.
   */
  readonly hosts: ReadonlySet<string>;
}

export class UnconfirmedRepairs {
  /**
   * The problems that have vanished recently, by key (alert-content.ts). We may only learn of a
   * restart later, so we keep each problem for at least `COINCIDENCE_MS`, unless it returns.
   */
  readonly #byKey = new Map<string, VanishedProblem>();
  #previousKeys: ReadonlySet<string> = new Set([ANY_PROBLEM]);

  /** Whether any repair is unconfirmed. */
  get hasAny(): boolean {
    return [...this.#byKey.values()].some(({ hosts }) => hosts.size > 0);
  }

  /** Returns whether the repair of the problem with this key is unconfirmed. */
  has(key: string): boolean {
    return [key, ANY_PROBLEM].some((key) => (this.#byKey.get(key)?.hosts.size ?? 0) > 0);
  }

  /**
   * Notes which problems have vanished, and confirms the repairs whose restarts are over. Call this
   * each time the agent polls for problems, with the keys of the current problems that are worth an
   * alert.
   */
  update(keys: ReadonlySet<string>, { nowMs, restartingHosts }: Situation): void {
    for (const key of this.#previousKeys) {
      this.#byKey.set(key, { vanishedAtMs: nowMs, hosts: new Set() });
    }
    for (const key of keys) this.#byKey.delete(key);
    this.#previousKeys = keys;
    if (this.#byKey.size === 0) return;

    const restarting = restartingHosts();
    for (const [key, { vanishedAtMs, hosts: previousHosts }] of this.#byKey) {
      const ageMs = nowMs - vanishedAtMs;
      const hasJustVanished = ageMs < COINCIDENCE_MS;
      const hosts = restarting
        .filter(
          ({ name, ms }) => previousHosts.has(name) || (hasJustVanished && ms < COINCIDENCE_MS),
        )
        .map(({ name }) => name);
      const isSettled = (hosts.length === 0 && !hasJustVanished) || ageMs >= UNCONFIRMED_MS_MAX;
      if (isSettled) this.#byKey.delete(key);
      else this.#byKey.set(key, { vanishedAtMs, hosts: new Set(hosts) });
    }
  }
}
