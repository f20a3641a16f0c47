// How the member list follows the profile. `npm run bench -- pauses` has the figures.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { PROFILES, type ProfileName } from '../../src/base/pure/timings.ts';
import { GossipCluster } from '../simulator/membership/cluster.ts';
import {
  measureCrashMs,
  measurePartition,
  measurePauseUntilSuspectMs,
  median,
} from '../simulator/membership/figures.ts';

const SEEDS = Array.from({ length: 40 }, (_, i) => i + 1);

function settled(profile: ProfileName, seed = 1, count = 5): GossipCluster {
  const cluster = new GossipCluster(count, { seed, profile });
  cluster.run(PROFILES[profile].leaseMs * cluster.random.between(2, 3));
  return cluster;
}

test.for([
  ['fast', 700],
  ['lan', 700],
  ['wan', 2200],
] as const)('with %s, a pause of %i ms makes nobody suspect', ([profile, pauseMs]) => {
  const times = SEEDS.map((seed) => measurePauseUntilSuspectMs(settled(profile, seed)));
  expect(Math.min(...times)).toBeGreaterThan(pauseMs);
});

test('running agents become more patient when the profile changes to wan', () => {
  const times = SEEDS.map((seed) => {
    const cluster = settled('lan', seed);
    for (const { upperLayer } of cluster.hosts) upperLayer.timings = () => PROFILES.wan;
    cluster.run(1000);
    return measurePauseUntilSuspectMs(cluster);
  });
  expect(Math.min(...times)).toBeGreaterThan(2200);
});

test('with wan, everyone suspects a crashed host within 7.5 s, at the median', () => {
  expect(median(SEEDS.map((seed) => measureCrashMs(settled('wan', seed))))).toBeLessThan(7500);
});

// `quorate profile wan` and members.md say so.
test('with wan, suspecting a crashed host takes about three times as long as with lan', () => {
  const medianMs = (profile: ProfileName): number =>
    median(SEEDS.map((seed) => measureCrashMs(settled(profile, seed))));
  expect(medianMs('wan') / medianMs('lan')).toBeCloseTo(3, 0);
});

test('with wan, a roll call waits for a host that is paused for six seconds', () => {
  const cluster = settled('wan', 1, 50);
  for (const host of cluster.hosts.slice(30)) cluster.crash(host);
  const hasBegun = (): boolean =>
    cluster.running.some(({ membership }) => membership.stats.get('roll_calls') > 0);
  while (!hasBegun() && cluster.nowMs < 60_000) cluster.run(1);
  expect(hasBegun()).toBe(true);
  cluster.stall(cluster.host(7), 6000);
  expect(cluster.timeUntil(({ suspects }) => suspects.size >= 20)).toBeLessThan(15_000);
  expect(cluster.suspicions).toEqual([]);
});

test('with wan, both sides of a partition suspect only each other, and reunite', () => {
  const { splitMs, healMs, falseCount } = measurePartition(settled('wan', 1, 50), 10);
  expect(splitMs).toBeLessThan(24_000);
  expect(healMs).toBeLessThan(9000);
  expect(falseCount).toBe(0);
});
