// Checks two invariants of a small simulated cluster after every event: there is at most one leader
// (I5), and no two agents with the same id are quorate at once.

import { expect } from 'vitest';
import {
  type AgentOverrides,
  type Agents,
  type SimulatedAgent,
  type SimulatedAgentOptions,
  SimulatedCluster,
} from './simulated-cluster.ts';

export function quorate(agent: SimulatedAgent): boolean {
  const now = agent.nowMs();
  return agent.exit === null && agent.node.isQuorate(now, now);
}

export function leads(agent: SimulatedAgent): boolean {
  const now = agent.nowMs();
  return agent.exit === null && agent.node.leader(now, now)?.isSelf === true;
}

export function watched(cluster: SimulatedCluster): SimulatedCluster {
  cluster.onInstant = () => {
    // An agent that hasn't stepped can only have lost its lease, so we needn't check it.
    for (const member of cluster.stepped) {
      const isLeader = leads(member);
      for (const other of cluster.agents.filter((agent) => agent !== member)) {
        if (isLeader && leads(other)) {
          expect.fail(`at ${cluster.scheduler.nowMs} ${member.address} and ${other.address} lead`);
        }
        if (other.node.id === member.node.id && quorate(member) && quorate(other)) {
          expect.fail(`at ${cluster.scheduler.nowMs} two act under one id`);
        }
      }
    }
  };
  return cluster;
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

/** Creates a watched cluster, and waits until all agents are quorate and one of them leads. */
export function atRest(count: number, overrides: AgentOverrides = {}, ms = 20_000): Rest {
  const cluster = watched(new SimulatedCluster());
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

/** Creates a watched cluster that one agent starts alone and the others join right away. */
export function grown(
  count: number,
  ms: number,
  overrides: (ordinal: number) => Partial<SimulatedAgentOptions> = () => ({}),
) {
  const cluster = watched(new SimulatedCluster());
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
