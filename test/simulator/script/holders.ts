// Helpers for scripts (see cluster.ts) that use locks: request and release a lock, let time pass,
// and watch whether two hosts ever hold the lock `web` at once.

import { type Command, newClusterId } from '../../../src/quorum/index.ts';
import type { SimulatedAgent, SimulatedAgentOptions, SimulatedCluster } from './cluster.ts';
import { quorate } from './setups.ts';

/** A realistic Unix time, in September 2026. */
export const WALL_MS = 1_790_000_000_000;
/** Options for a cluster with a realistic wall clock, and an id that encodes its creation time. */
export const DATED_CLUSTER_OPTIONS = {
  wallMs: WALL_MS,
  cluster: newClusterId(WALL_MS, 'abcdef0123'),
};

/** Returns a predicate that says whether an agent is quorate and holds this lock. */
export function holds(lock: string): (agent: SimulatedAgent) => boolean {
  return (agent) => quorate(agent) && agent.held().some((held) => held.lock === lock);
}

/**
 * Requests an exclusive lock. `requestNumber` identifies the request, so pass it to `release` too.
 */
export function request(agent: SimulatedAgent, lock: string, requestNumber = 1): void {
  agent.command({ kind: 'request-lock', number: requestNumber, lock, slots: 1, priority: 0 });
}

export function release(
  agent: SimulatedAgent,
  requestNumber = 1,
): ReturnType<SimulatedAgent['command']> {
  return agent.command({ kind: 'release-lock', number: requestNumber, goesLast: false });
}

/**
 * Returns the command by which an operator stops a lock, so that nobody gets it (R8 in
 * quorum/RULES.md). `by` is the operator's name.
 */
export function stopLockCommand(
  lock: string,
  by = 'anna',
): Extract<Command, { readonly kind: 'entry' }> {
  return { kind: 'entry', entry: { namespace: 'stopped', name: lock, value: '', by } };
}

/**
 * Counts the holders of the lock `web` after every step of the simulation, replacing any
 * `cluster.afterEachJob`. The result stays up to date: `most` is the highest count so far, and
 * `twiceMs` is the total time with more than one holder.
 */
export function watchHolders(cluster: SimulatedCluster): {
  readonly most: number;
  readonly twiceMs: number;
} {
  const stats = { most: 0, twiceMs: 0 };
  let holderCount = 0;
  let lastMs = cluster.scheduler.nowMs;
  cluster.afterEachJob = () => {
    if (holderCount > 1) stats.twiceMs += cluster.scheduler.nowMs - lastMs;
    holderCount = cluster.agents.filter(holds('web')).length;
    lastMs = cluster.scheduler.nowMs;
    stats.most = Math.max(stats.most, holderCount);
  };
  return stats;
}

/**
 * Lets time pass. As in production, an agent is restarted if it exits in order to join another
 * cluster, or after `quorate voters recover`. The new agent replaces the old one in `agents`, and
 * requests the lock `web`.
 */
export function passWithRestarts(
  cluster: SimulatedCluster,
  agents: SimulatedAgent[],
  ms: number,
  options: Partial<SimulatedAgentOptions> = {},
): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 100) {
    cluster.pass(100);
    for (const [i, agent] of agents.entries()) {
      if (agent.exit === null || !['rejoin', 'recovered'].includes(agent.exit.reason)) continue;
      agents[i] = cluster.restart(agent, options);
      cluster.pass(10);
      request(agents[i]!, 'web');
    }
  }
}

/**
 * Lets time pass in steps of 100 ms until the condition holds. Returns how long that took, or
 * Infinity if it still doesn't hold after `maxMs`.
 */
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
