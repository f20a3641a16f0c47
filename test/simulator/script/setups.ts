// The clusters that most scripts start from, and the questions that most of them ask.

import { expect } from 'vitest';
import {
  type AgentOverrides,
  type Agents,
  type SimulatedAgent,
  type SimulatedAgentOptions,
  SimulatedCluster,
} from './cluster.ts';

export function quorate(agent: SimulatedAgent): boolean {
  const now = agent.nowMs();
  return agent.exit === null && agent.node.isQuorate(now, now);
}

export function leads(agent: SimulatedAgent): boolean {
  const now = agent.nowMs();
  return agent.exit === null && agent.node.leader(now, now)?.isSelf === true;
}

export interface Rest {
  readonly cluster: SimulatedCluster;
  readonly all: Agents;
  readonly t0: number;
  readonly leader: SimulatedAgent;
  /** All agents except the leader. */
  readonly others: Agents;
  /** The addresses of all agents. */
  readonly seeds: readonly string[];
}

/** Creates a cluster, and waits until all agents are quorate and one of them leads. */
export function atRest(count: number, overrides: AgentOverrides = {}, ms = 20_000): Rest {
  const { profile } = typeof overrides === 'function' ? overrides(1) : overrides;
  const cluster = new SimulatedCluster(profile);
  const all = cluster.addAgents(count, overrides);
  cluster.pass(ms);
  expect(all.map(quorate)).toStrictEqual(all.map(() => true));
  const leader = all.find(leads)!;
  const others = all.filter((member) => member !== leader) as Agents;
  return {
    cluster,
    all,
    t0: cluster.scheduler.nowMs,
    leader,
    others,
    seeds: all.map(({ address }) => address),
  };
}

/** Creates a cluster that one agent starts alone and the others join right away. */
export function grown(
  count: number,
  ms: number,
  overrides: (ordinal: number) => Partial<SimulatedAgentOptions> = () => ({}),
) {
  const cluster = new SimulatedCluster(overrides(1).profile);
  const all = [cluster.addAgent({ name: 'n1', ...overrides(1) })] as Agents;
  for (let i = 2; i <= count; i++) all.push(cluster.join(`n${i}`, all[0], overrides(i)));
  cluster.pass(ms);
  return { cluster, all };
}

/** When any agent first reported this member as failed, or Infinity if none did. */
export function failedAt(
  cluster: SimulatedCluster,
  agent: SimulatedAgent,
  sinceMs: number,
): number {
  const lines = cluster.eventLog.filter(
    ({ atMs, what }) => atMs >= sinceMs && what === `member-failed ${agent.node.name}`,
  );
  return lines[0]?.atMs ?? Number.POSITIVE_INFINITY;
}
