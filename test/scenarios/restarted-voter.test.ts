// A voter that has missed part of the cluster's history must not act on what it wrongly believes.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { SimulatedCluster, seedAddresses } from '../simulator/script/cluster.ts';
import { DATED_CLUSTER_OPTIONS } from '../simulator/script/holders.ts';
import { quorate } from '../simulator/script/setups.ts';

// R6. c misses a whole run of a, and only learns of its session after that process has crashed. It
// used to report a's id as in use, so a's next process took itself for a copy and exited for good.
test.each([7000, 8000])(
  'a restarted voter is not taken for a copy by one that catches up after %i ms',
  (backMs) => {
    const cluster = new SimulatedCluster();
    const seeds = seedAddresses(3);
    const { 0: firstRun, 1: b, 2: c } = cluster.addAgents(3);
    cluster.pass(10_000);
    cluster.isolate(c);
    firstRun.crash();
    const secondRun = cluster.restart(firstRun, { seeds });
    cluster.pass(30_000);
    expect(quorate(secondRun)).toBe(true);

    secondRun.crash();
    const thirdRun = cluster.restart(secondRun, { seeds });
    cluster.pass(4200);
    cluster.isolate(b);
    cluster.pass(backMs - 4200);
    cluster.heal();
    cluster.isolate(b);
    cluster.pass(4000);
    cluster.isolate(c);
    cluster.pass(5000);
    cluster.heal();
    cluster.pass(20_000);
    expect(thirdRun.exit).toBeNull();
    expect(quorate(thirdRun)).toBe(true);
  },
);

// R11. n1 can receive but not send, so n4 replaces it as a voter. When n2 dies, n3 and n4 are a
// healthy majority. n1 still counted by the old voters, and recovered next to them.
test('recover is refused on a host that has missed its own replacement', () => {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(4, {
    ...DATED_CLUSTER_OPTIONS,
    maxVoters: 3,
    seeds: seedAddresses(4),
  });
  cluster.pass(15_000);
  cluster.cutOneWay([all[0]], all.slice(1));
  cluster.pass(640_000);
  all[1].crash();
  cluster.pass(20_000);

  const answer = all[0].command({ kind: 'recover', lost: ['n2'] });
  cluster.pass(1000);
  expect(answer.result).toMatchObject({
    kind: 'refused',
    message: expect.stringContaining('newer cluster state'),
  });
});
