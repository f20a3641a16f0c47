// Helpers that start a cluster or query its agents. They are for *scripts*, the tests that drive a
// simulated cluster step by step (cluster.ts).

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

/** A cluster that has settled, as `atRest` returns it. */
export interface SettledCluster {
  readonly cluster: SimulatedCluster;
  readonly all: Agents;
  /** The simulation time at which the setup ended. */
  readonly t0: number;
  readonly leader: SimulatedAgent;
  /** All agents except the leader. */
  readonly others: Agents;
  /** The addresses of all agents. */
  readonly seeds: readonly string[];
}

/** Starts `count` agents, lets `ms` pass, and asserts that all of them are quorate. */
export function atRest(count: number, overrides: AgentOverrides = {}, ms = 20_000): SettledCluster {
  const { profile } = typeof overrides === 'function' ? overrides(1) : overrides;
  const cluster = new SimulatedCluster(profile);
  const all = cluster.addAgents(count, overrides);
  cluster.pass(ms);
  expect(all.map(quorate)).toStrictEqual(all.map(() => true));
  const leader = all.find(leads)!;
  const others = all.filter((agent) => agent !== leader) as Agents;
  return {
    cluster,
    all,
    t0: cluster.scheduler.nowMs,
    leader,
    others,
    seeds: all.map(({ address }) => address),
  };
}

/**
 * Starts one agent as a cluster of its own, immediately starts the others so that they join it, and
 * lets `ms` pass.
 */
export function grownCluster(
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

/**
 * Returns when `agent` was first reported as failed, or Infinity if never. Ignores reports before
 * `sinceMs`.
 */
export function failureReportedAtMs(
  cluster: SimulatedCluster,
  agent: SimulatedAgent,
  sinceMs: number,
): number {
  const reports = cluster.eventLog.filter(
    ({ atMs, what }) => atMs >= sinceMs && what === `member-failed ${agent.node.name}`,
  );
  return reports[0]?.atMs ?? Number.POSITIVE_INFINITY;
}
