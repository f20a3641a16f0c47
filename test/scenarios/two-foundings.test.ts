// More than half of the seeds create a cluster, so that there is only one (R11).

import { expect, test } from 'vitest';
import { holds, playOn, request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';
import { quorate } from '../support/watch.ts';

test.each([
  [7, 7],
  [11, 7],
])('%i new hosts with at most %i voters do not create two clusters if one changes sides before it has joined', (count, maxVoters) => {
  const cluster = new SimulatedCluster();
  const seeds = Array.from({ length: count }, (_, i) => `10.0.0.${i + 1}:7946`);
  const all = seeds.map((_, i) => cluster.addAgent({ name: `n${i + 1}`, cluster: null, seeds, maxVoters, wallMs: 1_790_000_000_000 }));
  const half = (count - 1) / 2;
  const [left, right, last] = [all.slice(0, half), all.slice(half, -1), all.slice(-1)];
  cluster.cut([...left, ...last], right);
  for (let ms = 0; ms < 5000 && left.every(({ saved }) => saved.length === 0); ms++) cluster.pass(1);
  cluster.heal();
  cluster.cut(left, [...right, ...last]);
  playOn(cluster, all, 10_000, { seeds, maxVoters });
  for (const one of all) request(one, 'web', 2);
  playOn(cluster, all, 10_000, { seeds, maxVoters });
  expect(
    all
      .filter(holds('web'))
      .map(({ node }) => node.name)
      .slice(1),
  ).toStrictEqual([]);
  cluster.heal();
  playOn(cluster, all, 20_000, { seeds, maxVoters });
  expect(all.every(quorate)).toBe(true);
});
