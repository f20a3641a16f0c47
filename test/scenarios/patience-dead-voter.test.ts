// R7, R13: a voter that has lost power keeps its session for the patience. It must not count as alive for that long.

import { expect, test } from 'vitest';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

function withDeadVoter(ms: number) {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(3, () => ({ diskMs: 2 }));
  cluster.pass(15_000);
  all[0]!.command({ kind: 'patience', ms, forMs: null });
  cluster.pass(ms + 10_000);
  all[2]!.driver.halt();
  cluster.pass(15_000);
  return { cluster, n1: all[0]! };
}

test.each([0, 120_000])('with %i ms, a voter cannot leave if the others would have no majority', (ms) => {
  const { cluster, n1 } = withDeadVoter(ms);
  const leave = n1.command({ kind: 'leave' });
  cluster.pass(600_000);
  expect([leave.result, n1.node.standing]).toMatchObject([{ code: 'would-lose-quorum' }, 'quorate']);
});

test.each([0, 120_000])('with %i ms, three voters do not become four while one is down', (ms) => {
  const { cluster, n1 } = withDeadVoter(ms);
  for (const name of ['n4', 'n5']) cluster.addAgent({ name, cluster: null, seeds: [n1.address] });
  cluster.pass(60_000);
  expect(n1.saved.at(-1)!.record!.voters.length).toBe(3);
});
