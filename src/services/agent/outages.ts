// Decides which services count as *down*, and so need an alert.
//
// The state alone doesn't tell us. A service that is `starting` may be in the middle of an ordinary
// move, or may have been failing for an hour. So once a service is down, it stays down until it
// runs or an operator stops it. An alert is only sent for a problem that lasts. If each attempt to
// start cleared the problem, there might never be an alert.

import type { ClusterServiceJson } from '../service-types.ts';

/**
 * How long a service may be starting, stopping or waiting before it counts as down. This leaves
 * time for an ordinary move, including the default grace period for stopping.
 */
export const SLOW_TRANSITION_MS = 15_000;

export class Outages {
  /** For each service that should be running but isn't, the time from which it counts as down. */
  #downAtMs = new Map<string, number>();

  /** Records the current states, and returns the names of the services that are down. */
  observe(services: readonly ClusterServiceJson[], nowMs: number): readonly string[] {
    const previousDownAtMs = this.#downAtMs;
    this.#downAtMs = new Map();
    for (const { name, state, forMs } of services) {
      if (state === 'running' || state === 'stopped') continue;
      const downInMs =
        state === 'failing' || state === 'unknown' ? 0 : SLOW_TRANSITION_MS - (forMs ?? 0);
      this.#downAtMs.set(name, Math.min(nowMs + downInMs, previousDownAtMs.get(name) ?? Infinity));
    }
    return [...this.#downAtMs].filter(([, atMs]) => atMs <= nowMs).map(([name]) => name);
  }
}

/** Returns advice for the operator about a service that no host reports. */
export function noHostHint(name: string): string {
  return `start quorate-services on a host with its file, or retire it: quorate services remove ${name}`;
}
