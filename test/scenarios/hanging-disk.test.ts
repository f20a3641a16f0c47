// The disk of one host hangs. It keeps its lease and its place among the members, because neither needs a write.

import { expect, test } from 'vitest';
import { holds, request, timeUntil } from '../support/holders.ts';
import { type SimulatedAgent, SimulatedCluster } from '../support/simulated-cluster.ts';

type Five = [SimulatedAgent, SimulatedAgent, SimulatedAgent, SimulatedAgent, SimulatedAgent];

// A record with another key is only used when it is on disk, and then nothing after it is. So this host never learns that it has the lock.
test.each([
  { kind: 'use-key', keyId: 1 },
  { kind: 'note', note: { topic: 'stopped', name: 'another', value: '', by: 'anna' } },
] as const)('a service does not wait for a host whose disk hangs since the change $kind', (change) => {
  const cluster = new SimulatedCluster();
  const [n1, n2, n3, n4, n5] = cluster.addAgents(5, () => ({ maxVoters: 3 })) as Five;
  cluster.pass(20_000);
  for (const host of [n5, n4, n1]) {
    request(host, 'web');
    cluster.pass(1000);
  }
  expect(holds('web')(n5)).toBe(true);
  // It has no vote.
  n4.isDiskHeld = true;
  n1.command(change);
  cluster.pass(5000);
  n5.driver.halt();
  const takesMs = timeUntil(cluster, () => [n1, n2, n3, n4].some(holds('web')), 300_000);
  expect(takesMs).toBeLessThan(10_000);
});

// The vote of the leaving host cannot be removed, because the other two could not decide anything. The same proposal contained all changes of locks.
test.each(['leave', 'remove'])('locks are assigned while the disk of a voter hangs, and another one should lose its vote: %s', (how) => {
  const cluster = new SimulatedCluster();
  const [n1, n2, n3, n4] = cluster.addAgents(5, () => ({ maxVoters: 3 })) as Five;
  cluster.pass(20_000);
  n3.isDiskHeld = true;
  if (how === 'leave') n2.command({ kind: 'leave' });
  else n1.command({ kind: 'voters', remove: 'n2' });
  cluster.pass(3000);
  request(n4, 'web');
  const takesMs = timeUntil(cluster, () => holds('web')(n4), 300_000);
  expect(takesMs).toBeLessThan(10_000);
});
