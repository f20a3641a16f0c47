// R6, R13: a copy of the disk of a voter gets its vote, and does not know which leases the original has supported.

import { expect, test } from 'vitest';
import { holds, request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

test.each([0, 60_000])('with %i ms, a copy that gets the vote after the original has died waits for its promises', (ms) => {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(4, () => ({ maxVoters: 3, diskMs: 2 }));
  const [n1, n2, n3, n4] = [all[0]!, all[1]!, all[2]!, all[3]!];
  cluster.pass(15_000);
  request(n4, 'web');
  n2.command({ kind: 'patience', ms, forMs: null });
  cluster.pass(3000);
  for (const one of [n2, n3]) request(one, 'web');
  cluster.pass(70_000);
  // A clone of n1 runs without a network. n3 loses its network for less than the patience.
  const copy = cluster.restart(n1, { address: '10.0.0.77:7946' as never });
  cluster.cut([copy], all);
  cluster.cut([n3], [n1, n2, n4]);
  cluster.pass(55_000);
  expect(holds('web')(n4)).toBe(true);
  // n1 is switched off, and n4 loses its network. n3 returns, and five seconds later the clone is connected.
  n1.driver.halt();
  cluster.heal();
  cluster.cut([n4], [n2, n3, copy]);
  cluster.cut([copy], all);
  cluster.pass(5500);
  cluster.heal();
  cluster.cut([n4], [n2, n3, copy]);
  let bothMs = 0;
  for (let passed = 0; passed < 80_000; passed += 100) {
    cluster.pass(100);
    if ([n2, n3, n4].filter(holds('web')).length > 1) bothMs += 100;
  }
  expect([bothMs, [n2, n3].some(holds('web'))]).toStrictEqual([0, true]);
});

// The session of the original lasts for the patience.
test.each([0, 60_000])('with %i ms, a voter whose copy has got its vote supports no lease', (ms) => {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(4, () => ({ maxVoters: 3, diskMs: 2 }));
  const [n1, n2, n3, n4] = [all[0]!, all[1]!, all[2]!, all[3]!];
  cluster.pass(15_000);
  request(n4, 'web');
  n2.command({ kind: 'patience', ms, forMs: null });
  cluster.pass(3000);
  for (const one of [n2, n3]) request(one, 'web');
  cluster.pass(5000);
  // n1 is away for seven seconds, and a clone of it is started. n4 reaches neither the clone nor, from then on, n3.
  const copy = cluster.restart(n1, { address: '10.0.0.77:7946' as never });
  cluster.cut([n1], [n2, n3, n4, copy]);
  cluster.cut([n4], [copy]);
  cluster.pass(7000);
  cluster.heal();
  cluster.cut([n4], [n3, copy]);
  cluster.pass(50_000);
  cluster.cut([n4], [n1, n2]);
  let bothMs = 0;
  for (let passed = 0; passed < 80_000; passed += 100) {
    cluster.pass(100);
    if ([n2, n3, n4].filter(holds('web')).length > 1) bothMs += 100;
  }
  expect([bothMs, [n2, n3].some(holds('web'))]).toStrictEqual([0, true]);
});
