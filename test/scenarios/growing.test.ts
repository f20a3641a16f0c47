// New voters are added to a stable cluster. Nobody loses a lease, asks for forwarded heartbeats, or is suspected.

import { expect, test } from 'vitest';
import { PROFILES } from '../../src/core/index.ts';
import { decode } from '../../src/wire/index.ts';
import { holds, request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';
import { quorate } from '../support/watch.ts';

test('adding a voter causes no forwarding and no suspicion', () => {
  const cluster = new SimulatedCluster();
  const first = cluster.addAgent({ name: 'n1' });
  for (let i = 2; i <= 24; i++) cluster.addAgent({ name: `n${i}`, cluster: null, seeds: [first.address] });
  cluster.pass(5000);
  cluster.eventLog.length = 0;
  cluster.isCapturing = true;
  cluster.pass(45_000);
  let cries = 0;
  for (const { bytes } of cluster.captured) {
    for (const { message } of decode(bytes).envelopes) if (message.kind === 'relayed') cries += 1;
  }
  expect(first.node.record?.voters.length).toBe(7);
  expect(cries).toBe(0);
});

/** Returns the number of voters for each second. First `atOnce` members join together, then one every two seconds. */
function votersWhileMoreCome(atOnce: number, seconds: number): number[] {
  const cluster = new SimulatedCluster();
  const first = cluster.addAgent({ name: 'n1' });
  for (let i = 2; i <= atOnce; i++) cluster.addAgent({ name: `n${i}`, cluster: null, seeds: [first.address] });
  const counts: number[] = [];
  for (let s = 0; s < seconds; s++) {
    if (s % 2 === 0) cluster.addAgent({ name: `m${s}`, cluster: null, seeds: [first.address] });
    cluster.pass(1000);
    counts.push(first.node.record?.voters.length ?? 0);
  }
  return counts;
}

test('new members do not delay the second voter', () => {
  const counts = votersWhileMoreCome(3, 20);
  expect(counts.indexOf(2) * 1000).toBeLessThan(4 * PROFILES.lan.dwellMs);
  expect(counts.at(-1)).toBeGreaterThan(1);
});

// One host becomes three voters. Both new ones leave while the first one still writes the new record.
test.each([5, 100, 1000])('a host whose new voters leave again keeps its majority, with a disk that needs %i ms', (diskMs) => {
  const cluster = new SimulatedCluster();
  const n1 = cluster.addAgent({ name: 'n1', diskMs });
  cluster.pass(20_000);
  expect(quorate(n1)).toBe(true);
  const seeds = [n1.address as string];
  const others = [2, 3].map((i) => cluster.addAgent({ name: `n${i}`, cluster: null, seeds }));
  let haveLeft = false;
  for (let i = 0; i < 60_000 && !haveLeft; i++) {
    cluster.pass(1);
    haveLeft = n1.saved.at(-1)?.acceptor?.accepted?.change.voters?.kind === 'add';
  }
  for (const one of others) one.command({ kind: 'leave' });
  cluster.pass(120_000);
  expect([quorate(n1), n1.node.record?.voters.length, others.map(({ exit }) => exit?.reason)]).toStrictEqual([true, 1, ['left', 'left']]);
});

// The new voters have never acknowledged the holder: it only needed the first one. They wait for T_fail from when they got their votes (R6, R7).
test('two new voters do not end the session of the only one at once', () => {
  const cluster = new SimulatedCluster();
  const n1 = cluster.addAgent({ name: 'n1', diskMs: 1000 });
  cluster.pass(30_000);
  request(n1, 'web');
  cluster.pass(10_000);
  expect(holds('web')(n1)).toBe(true);
  const others = [2, 3].map((i) => cluster.addAgent({ name: `n${i}`, cluster: null, seeds: [n1.address] }));
  let mostHolders = 0;
  let cutAt = 0;
  cluster.onInstant = () => {
    mostHolders = Math.max(mostHolders, cluster.agents.filter(holds('web')).length);
    if (cutAt > 0 || others.some(({ node }) => node.record?.voters.length !== 3)) return;
    cutAt = cluster.scheduler.nowMs;
    cluster.cut([n1], others);
  };
  for (let i = 0; i < 30 && cutAt === 0; i++) {
    cluster.pass(500);
    for (const one of others) request(one, 'web');
  }
  cluster.pass(20_000);
  expect([mostHolders, others.some(holds('web'))]).toStrictEqual([1, true]);
});
