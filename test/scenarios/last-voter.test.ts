// R14: two of three voters die, and every member asks the others to forward its heartbeats.
//
// The last voter acknowledges each forwarded heartbeat twice, which `no-storms` once took for a
// storm. But the burst ends with the members' leases, and the cluster recovers.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { SimulatedCluster } from '../simulator/script/cluster.ts';
import { quorate } from '../simulator/script/setups.ts';

test('the search for bridges does not start a storm at the last voter', () => {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(20, { maxVoters: 3 });
  cluster.pass(15_000);
  const crashed = [all[0]!, all[1]!, all[10]!];
  for (const agent of crashed) agent.crash();
  cluster.pass(10_000);

  const seeds = all.map(({ address }) => address);
  const restarted = crashed.map((agent) => cluster.restart(agent, { seeds }));
  cluster.pass(20_000);
  const running = [...all.filter((agent) => !crashed.includes(agent)), ...restarted];
  expect(running.filter(quorate)).toHaveLength(20);
});
