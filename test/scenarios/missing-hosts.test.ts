// A dead host is a problem until it returns or an operator gives up on it.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { ClusterProblems } from '../../src/monitor/problems/cluster-problems.ts';
import type { SimulatedAgent } from '../simulator/script/cluster.ts';
import { atRest } from '../simulator/script/setups.ts';

function problemsSeenBy(agent: SimulatedAgent): () => string[] {
  const problems = new ClusterProblems({
    view: () => agent.node,
    clock: agent.host.clock,
    lockHistory: { unheldMs: () => 0 },
  });
  return () => problems.problems().map(({ code, subject }) => `${code} ${subject}`);
}

test('a member is still missing after it has dropped off the list, until `quorate leave`', () => {
  const { cluster, all } = atRest(2, { maxVoters: 1 });
  const [n1, n2] = all;
  const problems = problemsSeenBy(n1);
  n2.crash();
  cluster.pass(10_000);
  // This skips a day of heartbeats.
  n1.pause();
  cluster.pass(24 * 3_600_000);
  n1.resume();
  cluster.pass(60_000);
  expect(n1.view('n2')).toBeNull();
  expect(problems()).toEqual(['host-missing n2']);

  n1.command({ kind: 'forget', name: 'n2' });
  cluster.pass(5000);
  expect(problems()).toEqual([]);
});

test('a voter and a member that never return from a power failure of all hosts are missing', () => {
  const { cluster, all, seeds } = atRest(4, { maxVoters: 3 });
  for (const agent of all) agent.crash();
  const [n1] = all.slice(0, 2).map((agent) => cluster.restart(agent, { seeds }));
  const problems = problemsSeenBy(n1!);
  cluster.pass(6 * 60_000);
  expect(problems()).toEqual(['host-missing n3', 'host-missing n4']);
});
