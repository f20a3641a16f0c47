// For tests of the failover delay (R13): a cluster that has one, and for how long two hosts hold the same lock.

import { expect } from 'vitest';
import type { FailoverDelayView } from '../../src/quorum/index.ts';
import { holds, playOn, request } from './holders.ts';
import {
  type SimulatedAgent,
  type SimulatedAgentOptions,
  SimulatedCluster,
} from './simulated-cluster.ts';
import { watched } from './watch.ts';

export const holdsWeb = holds('web');

export function failoverDelayOf(agent: SimulatedAgent): FailoverDelayView {
  return agent.node.failoverDelay(agent.nowMs(), agent.nowMs())!;
}

interface Options extends Partial<SimulatedAgentOptions> {
  readonly count?: number;
  readonly forMs?: number | null;
  /** A cluster that has other agents already. */
  readonly beside?: SimulatedCluster;
}

/** The last host holds the lock `web`, and the others wait for it. By default, there are three voters. */
export function withFailoverDelay(
  ms: number,
  { count = 3, forMs = null, beside, ...options }: Options = {},
) {
  const cluster = beside ?? watched(new SimulatedCluster());
  const all = cluster.addAgents(count, () => ({ maxVoters: 3, diskMs: 2, ...options }));
  const [n1, n2, n3] = all as [SimulatedAgent, SimulatedAgent, SimulatedAgent];
  const holder = all.at(-1)!;
  cluster.pass(15_000);
  request(holder, 'web');
  const set = n1.command({ kind: 'failover-delay', ms, forMs });
  cluster.pass(3000);
  for (const one of all.slice(0, -1)) request(one, 'web');
  cluster.pass(1000);
  expect([set.result, holdsWeb(holder)]).toStrictEqual([{ kind: 'done' }, true]);
  /** These hosts reach no other one. */
  const isolate = (...hosts: readonly SimulatedAgent[]): void => {
    for (const one of hosts)
      cluster.cut(
        [one],
        cluster.agents.filter(({ address }) => address !== one.address),
      );
  };
  /** Like `systemctl restart`. Returns the next process. */
  const restart = (one: SimulatedAgent): SimulatedAgent => {
    one.command({ kind: 'stop' });
    cluster.pass(2000);
    return cluster.restart(one);
  };
  return { cluster, all, n1, n2, n3, holder, isolate, restart };
}

/** Time passes as with `playOn`. Returns for how long several of these hosts held the lock `web`. */
export function heldTwiceMs(
  cluster: SimulatedCluster,
  all: SimulatedAgent[],
  ms: number,
  options: Partial<SimulatedAgentOptions> = {},
): number {
  let twiceMs = 0;
  for (let passed = 0; passed < ms; passed += 100) {
    playOn(cluster, all, 100, options);
    if (all.filter(holdsWeb).length > 1) twiceMs += 100;
  }
  return twiceMs;
}
