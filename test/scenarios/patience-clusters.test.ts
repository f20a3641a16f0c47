// R11, R13: two clusters meet while a host of one of them is cut off. The other cluster does not know its patience.

import { expect, test } from 'vitest';
import { newClusterId } from '../../src/core/index.ts';
import { holds, playOn, request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

const WALL_MS = 1_790_000_000_000;

test.each([0, 40_000])('with %i ms, an older cluster that returns does not start what a host of the other one still runs', (ms) => {
  const cluster = new SimulatedCluster();
  const old = cluster.addAgents(3, (i) => ({ name: `a${i}`, diskMs: 2, wallMs: WALL_MS, cluster: newClusterId(WALL_MS, 'abcdef0123') }));
  cluster.pass(15_000);
  for (const one of old) one.command({ kind: 'stop' });
  cluster.pass(10_000);
  const young = cluster.addAgents(3, () => ({ diskMs: 2, wallMs: WALL_MS, cluster: newClusterId(WALL_MS + 1e7, 'fedcba0123') }));
  cluster.pass(15_000);
  const holder = young[2]!;
  request(holder, 'web');
  young[0]!.command({ kind: 'patience', ms, forMs: null });
  cluster.pass(5000);
  expect(holds('web')(holder)).toBe(true);
  cluster.cut([holder], [...old, young[0]!, young[1]!]);
  cluster.pass(10_000);
  const seeds = [...old, ...young].map(({ address }) => address);
  const rest = [...old.map((one) => cluster.restart(one, { seeds, wallMs: WALL_MS })), young[0]!, young[1]!];
  cluster.pass(10);
  for (const one of rest) request(one, 'web');
  let bothMs = 0;
  for (let passed = 0; passed < ms + 20_000; passed += 100) {
    playOn(cluster, rest, 100, { seeds, wallMs: WALL_MS });
    if ([...rest, holder].filter(holds('web')).length > 1) bothMs += 100;
  }
  expect([bothMs, new Set(rest.map(({ node }) => node.clusterId)).size, rest.some(holds('web'))]).toStrictEqual([0, 1, true]);
});

test('a host that only has its patience left stops its services when it hears another cluster that has a majority', () => {
  const cluster = new SimulatedCluster();
  const old = cluster.addAgents(3, (i) => ({ name: `a${i}`, wallMs: WALL_MS, cluster: newClusterId(WALL_MS, 'abcdef0123') }));
  cluster.pass(15_000);
  request(old[0]!, 'web');
  old[0]!.command({ kind: 'patience', ms: 600_000, forMs: null });
  cluster.pass(3000);
  for (const lost of old.slice(1)) lost.driver.halt();
  const young = cluster.addAgents(3, (i) => ({
    wallMs: WALL_MS,
    cluster: newClusterId(WALL_MS + 1e7, 'fedcba0123'),
    ...(i === 3 && { seeds: [old[0]!.address, '10.0.0.4:7946'] }),
  }));
  cluster.cut(old, young);
  cluster.pass(10_000);
  expect(holds('web')(old[0]!)).toBe(true);
  cluster.heal();
  cluster.pass(40_000);
  expect([holds('web')(old[0]!), young.map(({ exit }) => exit)]).toStrictEqual([false, [null, null, null]]);
});
