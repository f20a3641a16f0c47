// R13: `--for` runs out during an outage. The hosts must keep the leases that they have named, if the network returns before their end.

import { expect, test } from 'vitest';
import { holds, request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

function outage(forMs: number, laterMs: number, who: 'all' | 'holder'): string[] {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(3, () => ({ diskMs: 2 }));
  cluster.pass(15_000);
  request(all[2]!, 'web');
  all[0]!.command({ kind: 'patience', ms: 1_800_000, forMs });
  cluster.pass(20_000);
  expect(holds('web')(all[2]!)).toBe(true);
  for (const one of who === 'all' ? all : [all[2]!])
    cluster.cut(
      [one],
      all.filter((other) => other !== one),
    );
  cluster.pass(20_000 + laterMs);
  expect(holds('web')(all[2]!)).toBe(true);
  cluster.heal();
  cluster.pass(10_000);
  expect(all[0]!.node.patience(all[0]!.nowMs(), all[0]!.nowMs())?.longestMs).toBe(0);
  return all.filter((one) => cluster.told(one, 'fenced').length > 0).map(({ node }) => node.name);
}

const LATER = [0, 330, 670];

test.each(['all', 'holder'] as const)('nobody is fenced at the return of the network, if --for ran out while %s was cut off', (who) => {
  expect(LATER.map((ms) => outage(30_000, ms, who).join())).toStrictEqual(LATER.map(() => ''));
});
