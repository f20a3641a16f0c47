// Two hosts of one generation run `recover`, one after the other. The later one has to continue, and its tokens have to be higher (R11).

import { expect, test } from 'vitest';
import { newClusterId } from '../../src/core/index.ts';
import { playOn } from '../support/holders.ts';
import { type SimulatedAgent, SimulatedCluster } from '../support/simulated-cluster.ts';
import { quorate } from '../support/watch.ts';

const WALL_MS = 1_790_000_000_000;
const HOUR_MS = 3_600_000;
const SEEDS = [1, 2, 3].map((i) => `10.0.0.${i}:7946`);

function token({ node, host }: SimulatedAgent): number {
  return node.leader(host.clock.nowMs(), host.clock.nowMs())!.token!;
}

test.each([
  [0, 1],
  [1, 0],
])('host %i recovers and fails, host %i recovers six hours later, and the first one returns', (first, second) => {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(3, () => ({ wallMs: WALL_MS, cluster: newClusterId(WALL_MS, 'abcdef0123') }));
  cluster.pass(15_000);
  for (const one of all) one.driver.halt();
  const recoverOn = (index: number, wallMs: number): SimulatedAgent => {
    const options = { seeds: SEEDS, wallMs };
    const host = [cluster.restart(all[index]!, options)];
    cluster.pass(20_000);
    const { name } = host[0]!.node;
    host[0]!.command({ kind: 'recover', lost: ['n1', 'n2', 'n3'].filter((one) => one !== name) });
    playOn(cluster, host, 20_000, options);
    expect(quorate(host[0]!)).toBe(true);
    host[0]!.command({ kind: 'note', note: { topic: 'data', name: 'db', value: name, by: 'anna' } });
    cluster.pass(2000);
    return host[0]!;
  };
  const earlier = recoverOn(first, WALL_MS);
  const earlierToken = token(earlier);
  earlier.driver.halt();
  const options = { seeds: SEEDS, wallMs: WALL_MS + 6 * HOUR_MS };
  const later = recoverOn(second, options.wallMs);
  const hasHigherToken = token(later) > earlierToken;
  const both = [later, cluster.restart(earlier, options)];
  playOn(cluster, both, 60_000, options);
  expect({ hasHigherToken, exit: later.exit?.reason, hostsWithData: both[0]!.node.notes('data').map(({ value }) => value) }).toEqual({
    hasHigherToken: true,
    hostsWithData: [later.node.name],
  });
});
