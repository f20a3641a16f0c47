// R14: the gossip budget holds back storms, but never hides a crash for long.

import { expect, test } from 'vitest';
import { asMonotonic } from '../../../src/base/pure/monotonic.ts';
import { PROFILES } from '../../../src/base/pure/timings.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { measureCrashMs } from '../../simulator/membership/figures.ts';

// The answers to regular rounds once cost more than a slow network's allowance, and the debt grew.
test('ten quiet minutes on a slow network do not delay the detection of a crash', () => {
  const cluster = new GossipCluster(5);
  for (const { upperLayer } of cluster.hosts) upperLayer.timings = () => PROFILES.local;
  cluster.network.latencyMs = 40;
  cluster.run(600_000);
  expect(measureCrashMs(cluster)).toBeLessThan(3000);
});

test('a huge expense delays the detection of a crash by only a few seconds', () => {
  const cluster = new GossipCluster(5);
  for (const { membership } of cluster.hosts) {
    expect(membership.trySpendOnSearch(10_000, asMonotonic(cluster.nowMs))).toBe(true);
  }
  expect(measureCrashMs(cluster)).toBeLessThan(5000);
});

test('an agent whose answers take twice the healthy time gets half its allowance', () => {
  const searchCount = (roundTripMs: number): number => {
    const { membership, upperLayer } = new GossipCluster(5).host(0);
    upperLayer.busiestRoundTripMs = () => roundTripMs;
    const times = Array.from({ length: 6000 }, (_, i) => asMonotonic(10 * i));
    return times.filter((now) => membership.trySpendOnSearch(4, now)).length;
  };
  expect(searchCount(100) / searchCount(50)).toBeCloseTo(0.5, 1);
});
