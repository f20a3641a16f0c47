// R11, R13: two clusters meet just after a host of one of them was cut off, so that it is not suspect yet.

import { expect, test } from 'vitest';
import { newClusterId } from '../../src/core/index.ts';
import { holds, playOn, request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';

const WALL_MS = 1_790_000_000_000;

test.each([
  [0, 1000, 'nothing'],
  [40_000, 0, 'nothing'],
  [40_000, 1000, 'nothing'],
  [40_000, 2000, 'nothing'],
  [40_000, 4000, 'nothing'],
  [40_000, 10_000, 'two pauses of a second'],
  [0, 10_000, 'a second without packets'],
  [40_000, 10_000, 'a second without packets'],
])('with %i ms, an older cluster does not start what a host runs that was cut off %i ms ago (then: %s)', (ms, agoMs, then) => {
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
  cluster.pass(agoMs);
  const seeds = [...old, ...young].map(({ address }) => address);
  const rest = [...old.map((one) => cluster.restart(one, { seeds, wallMs: WALL_MS })), young[0]!, young[1]!];
  cluster.pass(10);
  for (const one of rest) request(one, 'web');
  if (then === 'a second without packets') {
    playOn(cluster, rest, 5000, { seeds, wallMs: WALL_MS });
    cluster.cut(rest.slice(0, 3), rest.slice(3));
    cluster.pass(1000);
    cluster.heal();
    cluster.cut([holder], rest);
  }
  if (then === 'two pauses of a second') {
    cluster.pass(5000);
    for (const one of young.slice(0, 2)) {
      one.pause();
      cluster.pass(1100);
      one.resume();
    }
  }
  let bothMs = 0;
  for (let passed = 0; passed < ms + 20_000; passed += 100) {
    playOn(cluster, rest, 100, { seeds, wallMs: WALL_MS });
    if ([...rest, holder].filter(holds('web')).length > 1) bothMs += 100;
  }
  expect([bothMs, new Set(rest.map(({ node }) => node.clusterId)).size, rest.some(holds('web'))]).toStrictEqual([0, 1, true]);
});
