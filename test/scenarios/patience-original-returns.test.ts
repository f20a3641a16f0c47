// R6, R13: a copy of a voter's disk has voted, and is switched off. The original still has its session, and knows nothing of these promises.

import { expect, test } from 'vitest';
import { holds, request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

test.each([0, 60_000])('with %i ms, a voter that returns after its copy has voted does not decide a version again', (ms) => {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(3, () => ({ diskMs: 2 }));
  const [n1, n2, n3] = [all[0]!, all[1]!, all[2]!];
  cluster.pass(15_000);
  n2.command({ kind: 'patience', ms, forMs: null });
  cluster.pass(3000);
  // n1 loses its network, and a clone of it is started. Both other voters hear it.
  const copy = cluster.restart(n1, { address: '10.0.0.77:7946' as never });
  cluster.cut([n1], [n2, n3, copy]);
  cluster.pass(12_000);
  request(n2, 'first', 2);
  cluster.pass(3000);
  // n3 misses one decision.
  cluster.cut([n3], [n2, copy]);
  request(n2, 'web');
  cluster.pass(1500);
  expect(holds('web')(n2)).toBe(true);
  // The clone is switched off for good. Then n2 is cut off, and the original returns.
  copy.driver.halt();
  cluster.heal();
  cluster.cut([n2], [n1, n3]);
  request(n3, 'web');
  let bothMs = 0;
  for (let passed = 0; passed < 80_000; passed += 100) {
    cluster.pass(100);
    if ([n2, n3].every(holds('web'))) bothMs += 100;
  }
  const values = new Map<number, Set<string>>();
  for (const { record } of cluster.agents.flatMap(({ saved }) => saved))
    if (record !== null)
      values.set(
        record.version,
        (values.get(record.version) ?? new Set<string>()).add(JSON.stringify(record.assignments.map(({ lock, id }) => [lock, id]))),
      );
  const twice = [...values].filter(([, known]) => known.size > 1).map(([version]) => version);
  cluster.heal();
  cluster.pass(80_000);
  expect({ bothMs, twice, holders: [n2, n3].filter(holds('web')).length }).toStrictEqual({ bothMs: 0, twice: [], holders: 1 });
});
