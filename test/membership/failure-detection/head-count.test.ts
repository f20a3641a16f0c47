// The head count in gossip-only fleets. scenarios/cut-off.test.ts has it with voters and leases.

import { expect, test } from 'vitest';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import {
  cutOff,
  massFailure,
  observeUntil,
  warmFleet,
} from '../../simulator/membership/fleet-figures.ts';
import type { GossipHost } from '../../simulator/membership/host.ts';

const SLOW = { tags: 'slow' };

function calm(count: number, seed = 1): GossipCluster {
  const cluster = new GossipCluster(count, { seed });
  cluster.run(3000);
  return cluster;
}

test.for([1, 10, 40])('%i of a thousand know within 6 s that they are cut off', (runningCount) => {
  const cluster = new GossipCluster(1000, { runningCount });
  expect(cutOff(cluster, runningCount).ms).toBeLessThanOrEqual(6000);
  expect(cluster.host(0).suspects.size).toBeGreaterThanOrEqual(1000 - runningCount);
});

test(
  'a minority trusts none of its suspicions, neither before it knows nor as it heals',
  SLOW,
  () => {
    const cluster = calm(120);
    const split = cutOff(cluster, 40);
    expect(split.ms).toBeLessThan(10_000);
    expect(split.cutOff.size).toBe(40);
    cluster.run(90_000);
    expect(cluster.hosts.filter(({ side }) => side === 'minority')).toHaveLength(40);

    cluster.network.lossOf = () => 0;
    const healed = observeUntil(
      cluster,
      ({ side, suspects }) => side === 'majority' && !suspects.size,
    );
    expect(healed.ms).toBeLessThan(15_000);
    const confident = [...split.confident, ...healed.confident].map(({ number }) => number);
    expect(confident.filter((number) => number < 40)).toEqual([]);
  },
);

test('when a fleet splits in half, both sides are cut off', () => {
  const cluster = calm(20);
  cutOff(cluster, 10);
  expect(observeUntil(cluster, ({ side }) => side === 'minority').ms).toBeLessThan(5000);
});

test('a majority of one is never cut off', SLOW, () => {
  const cluster = calm(101);
  expect(massFailure(cluster, 50).cutOff.size).toBe(0);
  expect(observeUntil(cluster, ({ side }) => side === 'majority').ms).toBeLessThan(5000);
});

test('a fleet that scales in by two thirds has no minority', () => {
  const cluster = calm(45);
  cluster.stop(...cluster.hosts.slice(15));
  expect(observeUntil(cluster, () => false, 15_000).cutOff.size).toBe(0);
});

test('an agent that keeps crashing counts as one host', () => {
  const cluster = calm(2);
  for (let i = 0; i < 5; i++) {
    cluster.start(1);
    expect(observeUntil(cluster, () => false, 3000).cutOff.size).toBe(0);
  }
});

test("a new agent can't tell its side until it has the whole list", () => {
  const cluster = new GossipCluster(150);
  const newcomer = cluster.start();
  while (newcomer.side === 'unknown' && cluster.nowMs < 10_000) cluster.run(10);
  expect(newcomer.side).toBe('majority');
  expect(newcomer.list.size).toBe(150);
});

test("agents that restart together don't take each other's short lists for the whole", SLOW, () => {
  const cluster = calm(180);
  const restarted = Array.from({ length: 20 }, (_, i) => cluster.start(1 + i));
  for (let ms = 0; ms < 12_000; ms += 50) {
    cluster.run(50);
    for (const { side, list } of restarted) {
      if (side === 'majority') expect(list.size).toBeGreaterThanOrEqual(179);
    }
  }
  expect(observeUntil(cluster, ({ side }) => side === 'majority').ms).toBeLessThan(30_000);
});

// One in four used to stop at the first answer from another new agent that knew even less.
test('in a mass join, each new agent catches up until it lists the old fleet', SLOW, () => {
  const cluster = new GossipCluster(400, { start: 'compact' });
  const catchingUp = new Set<GossipHost>();
  const finalSizes: number[] = [];
  cluster.onStep = (host) => {
    if (host.number < 400) return;
    if (host.membership.headCount.isCatchingUp) catchingUp.add(host);
    else if (catchingUp.delete(host)) finalSizes.push(host.list.size);
  };

  for (let i = 0; i < 100; i++) {
    cluster.start();
    cluster.run(5);
  }
  while (finalSizes.length < 100 && cluster.nowMs < 15_000) cluster.run(100);

  expect(finalSizes).toHaveLength(100);
  expect(Math.min(...finalSizes)).toBeGreaterThanOrEqual(400);
});

test("a new agent doesn't wait for a host that died before it could learn of it", () => {
  const cluster = calm(20);
  const dead = cluster.host(10);
  cluster.crash(dead);
  const seeds = cluster.hosts.slice(0, 3);
  while (!seeds.every((seed) => seed.rowOf(dead)!.isDoubted)) cluster.run(10);

  const newcomer = cluster.start();
  cluster.run(1000);
  expect(newcomer.rowOf(dead)).toBeUndefined();
  expect(newcomer.membership.headCount.isCatchingUp).toBe(true);

  cluster.run(10_000);
  expect(newcomer.membership.headCount.isCatchingUp).toBe(false);
  expect(newcomer.side).toBe('majority');
});

test('a rollout that kills one host after another is no partition', () => {
  const cluster = calm(4);
  for (let old = 1; old < 12; old++) {
    cluster.start();
    cluster.run(2000);
    cluster.crash(cluster.host(old));
    expect(observeUntil(cluster, () => false, 8000).cutOff.size).toBe(0);
  }
});

test('a minority rejoins a fleet that has lost most of its hosts in the meantime', () => {
  const cluster = calm(16);
  cutOff(cluster, 2);
  for (const host of cluster.hosts.slice(7)) {
    cluster.crash(host);
    cluster.run(30_000);
  }
  cluster.network.lossOf = () => 0;
  cluster.start();
  expect(observeUntil(cluster, ({ side }) => side === 'majority').ms).toBeLessThan(30_000);
});

// A list never settled between two roll calls, so balancers kept a crashed server for 30 s.
test('hosts that flap in turn do not keep the others unsure of their side', {
  tags: 'slow',
}, () => {
  const cluster = warmFleet(60);
  const isAway = (host: number) => host >= 56 && (cluster.nowMs + 2500 * host) % 10_000 < 6000;
  cluster.network.lossOf = (from, to) => Number(isAway(from) || isAway(to));
  const healthy = cluster.hosts.slice(0, 56);
  const sureAtMs = healthy.map(() => cluster.nowMs);
  for (let ms = 0; ms < 60_000; ms += 100) {
    cluster.run(100);
    for (const { number, side } of healthy) {
      if (side === 'majority') sureAtMs[number] = cluster.nowMs;
    }
    expect(cluster.nowMs - Math.min(...sureAtMs)).toBeLessThan(12_000);
  }
});
