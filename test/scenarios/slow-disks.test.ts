// Voters with slow disks, such as SD cards (R5).

import { expect, test } from 'vitest';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

// The other voters began a higher ballot while they wrote the value of the leader to disk. A change took ten writes instead of three.
test('a change of the record takes less than five disk writes', () => {
  const diskMs = 200;
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(3, () => ({ diskMs }));
  cluster.pass(30_000);
  for (const [i, agent] of all.entries()) {
    const change = agent.command({ kind: 'note', note: { topic: 'stopped', name: `web-${i}`, value: '', by: 'anna' } });
    cluster.pass(5 * diskMs);
    expect(change.result).toStrictEqual({ kind: 'done' });
    cluster.pass(3000);
  }
});
