// Helpers for lock tests: who holds a lock, and whether two hosts ever held it at once.

import { type Command, newClusterId } from '../../../src/quorum/index.ts';
import type { SimulatedAgent, SimulatedAgentOptions, SimulatedCluster } from './cluster.ts';
import { quorate } from './setups.ts';

export const WALL_MS = 1_790_000_000_000;
/** Options for a cluster with a realistic wall clock, and an id that encodes its creation time. */
export const DATED = { wallMs: WALL_MS, cluster: newClusterId(WALL_MS, 'abcdef0123') };

export function holds(lock: string): (agent: SimulatedAgent) => boolean {
  return (agent) => quorate(agent) && agent.held().some((held) => held.lock === lock);
}

export function request(agent: SimulatedAgent, lock: string, number = 1): void {
  agent.command({ kind: 'request-lock', number, lock, slots: 1, priority: 0 });
}

export function release(agent: SimulatedAgent, number = 1): ReturnType<SimulatedAgent['command']> {
  return agent.command({ kind: 'release-lock', number, goesLast: false });
}

export function stopOf(lock: string, by = 'anna'): Extract<Command, { readonly kind: 'entry' }> {
  return { kind: 'entry', entry: { namespace: 'stopped', name: lock, value: '', by } };
}

/**
 * Counts the holders of the lock `web` after every event from now on. Tracks the highest count, and
 * the total time with more than one holder.
 */
export function watchHolders(cluster: SimulatedCluster): {
  readonly most: number;
  readonly twiceMs: number;
} {
  const seen = { most: 0, twiceMs: 0 };
  let count = 0;
  let lastMs = cluster.scheduler.nowMs;
  cluster.onInstant = () => {
    if (count > 1) seen.twiceMs += cluster.scheduler.nowMs - lastMs;
    count = cluster.agents.filter(holds('web')).length;
    lastMs = cluster.scheduler.nowMs;
    seen.most = Math.max(seen.most, count);
  };
  return seen;
}

/**
 * Advances time while playing service manager: an agent that exits to rejoin or after a recovery is
 * restarted, and requests the lock `web` again.
 */
export function playOn(
  cluster: SimulatedCluster,
  all: SimulatedAgent[],
  ms: number,
  options: Partial<SimulatedAgentOptions> = {},
): void {
  for (let passed = 0; passed < ms; passed += 100) {
    cluster.pass(100);
    for (const [i, agent] of all.entries()) {
      if (agent.exit === null || !['rejoin', 'recovered'].includes(agent.exit.reason)) continue;
      all[i] = cluster.restart(agent, options);
      cluster.pass(10);
      request(all[i]!, 'web');
    }
  }
}

/** How long it takes for the condition to hold, or Infinity if that's longer than `maxMs`. */
export function timeUntil(
  cluster: SimulatedCluster,
  condition: () => boolean,
  maxMs: number,
): number {
  for (let ms = 0; ms <= maxMs; ms += 100) {
    if (condition()) return ms;
    cluster.pass(100);
  }
  return Number.POSITIVE_INFINITY;
}
