// For tests of locks: who holds one, and whether two hosts ever did.

import type { SimulatedAgent, SimulatedAgentOptions, SimulatedCluster } from './simulated-cluster.ts';
import { quorate } from './watch.ts';

export function holds(lock: string): (agent: SimulatedAgent) => boolean {
  return (agent) => quorate(agent) && agent.node.held(agent.nowMs(), agent.nowMs()).some((held) => held.lock === lock);
}

export function request(agent: SimulatedAgent, lock: string, number = 1): void {
  agent.command({ kind: 'request-lock', number, lock, slots: 1, priority: 0 });
}

/** Time passes. Like a service manager, this starts agents again that have left their cluster for another one, and requests the lock `web` there. */
export function playOn(cluster: SimulatedCluster, all: SimulatedAgent[], ms: number, options: Partial<SimulatedAgentOptions> = {}): void {
  for (let passed = 0; passed < ms; passed += 100) {
    cluster.pass(100);
    for (const [i, one] of all.entries()) {
      if (one.exit === null || !['gave-way', 'recovered'].includes(one.exit.reason)) continue;
      all[i] = cluster.restart(one, options);
      cluster.pass(10);
      request(all[i]!, 'web');
    }
  }
}

/** Returns how long it takes until this is so, in ms. Infinity: longer than the maximum. */
export function timeUntil(cluster: SimulatedCluster, isSo: () => boolean, mostMs: number): number {
  for (let ms = 0; ms <= mostMs; ms += 100) {
    if (isSo()) return ms;
    cluster.pass(100);
  }
  return Number.POSITIVE_INFINITY;
}
