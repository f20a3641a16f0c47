// What the member list tells an operator about its own work.

import { expect, test } from 'vitest';
import { STATS } from '../../src/membership/index.ts';
import { GossipCluster } from '../simulator/membership/cluster.ts';

test.for(STATS)('the count of %s starts at 0, and rises when half of the hosts fail', ([name]) => {
  const cluster = new GossipCluster(60);
  const counts = () => cluster.running.map(({ membership }) => membership.stats.get(name));
  expect(Math.max(...counts())).toBe(0);
  for (const host of cluster.hosts.slice(30)) cluster.crash(host);
  cluster.run(20_000);
  expect(Math.min(...counts())).toBeGreaterThan(0);
});

test('an answered probe is not missed', () => {
  const cluster = new GossipCluster(2);
  const { stats } = cluster.host(0).membership;
  cluster.run(5000);
  expect(stats.get('probes')).toBeGreaterThan(3);
  expect(stats.get('missed_probes')).toBe(0);
});

test('every probe of a dead host is missed, including the retries', () => {
  const cluster = new GossipCluster(2, { runningCount: 1 });
  const { stats } = cluster.host(0).membership;
  cluster.run(30_000);
  expect(stats.get('missed_probes')).toBeGreaterThan(10);
  // The last one may still be under way.
  expect(stats.get('probes') - stats.get('missed_probes')).toBeOneOf([0, 1]);
});

test('a suspicion records the missed probes, and who else had doubts', () => {
  const cluster = new GossipCluster(3);
  cluster.run(10_000);
  cluster.crash(cluster.host(2));
  cluster.run(10_000);
  const suspicion = cluster.host(0).rowOf(cluster.host(2))?.probe.suspicion?.evidence;
  expect(suspicion).toMatchObject({ cause: 'missed-probes', doubtedBy: ['host-1'] });
  expect(suspicion?.missedProbes).toBeGreaterThanOrEqual(5);
});

test('a suspicion records that it came from a roll call', () => {
  const cluster = new GossipCluster(60, { runningCount: 30 });
  cluster.run(20_000);
  const suspicions = [...cluster.host(0).suspects].map(({ probe }) => probe.suspicion?.evidence);
  expect(suspicions).toContainEqual(
    expect.objectContaining({ cause: 'roll-call', missedProbes: 0 }),
  );
});
