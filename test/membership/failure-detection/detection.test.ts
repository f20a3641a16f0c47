// The failure detector, in a simulation of src/membership alone. There is no majority to help it.

import { describe, expect, test } from 'vitest';
import { asMonotonic } from '../../../src/base/pure/monotonic.ts';
import { Member, tagKey } from '../../../src/membership/index.ts';
import { digestItemOf } from '../../../src/membership/spreading/push-counters.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import {
  measureCrashMs,
  measurePartition,
  measureTraffic,
  median,
} from '../../simulator/membership/figures.ts';

function settled(count: number, seed = 1): GossipCluster {
  const cluster = new GossipCluster(count, { seed });
  cluster.run(10_000);
  return cluster;
}

describe.each([
  { count: 5, trials: 41, crashLimitMs: 2500, bytesLimit: 500 },
  { count: 50, trials: 11, crashLimitMs: 4000, bytesLimit: 2000 },
])('with $count hosts', ({ count, trials, crashLimitMs, bytesLimit }) => {
  test(`everyone suspects a crashed host within ${crashLimitMs} ms, at the median`, () => {
    const times = Array.from({ length: trials }, (_, seed) => measureCrashMs(settled(count, seed)));
    expect(median(times)).toBeLessThan(crashLimitMs);
    // Peers are picked at random, so now and then it takes a few rounds until anyone tries.
    expect(Math.max(...times)).toBeLessThan(10_000);
  });

  test(`a calm agent sends less than ${bytesLimit} B/s`, () => {
    const cluster = settled(count);
    cluster.run(50_000);
    expect(measureTraffic(cluster, 1_000_000 / count)).toBeLessThan(bytesLimit);
  });

  test('both sides of a partition suspect only each other, and reunite when it heals', () => {
    const { splitMs, healMs, falseCount } = measurePartition(
      settled(count),
      Math.max(2, count / 5),
    );
    expect(splitMs).toBeLessThan(8000);
    expect(healMs).toBeLessThan(3000);
    expect(falseCount).toBe(0);
  });

  test('one cut link makes nobody suspect', () => {
    const cluster = settled(count);
    cluster.network.lossOf = (from, to) => (from + to === 1 ? 1 : 0);
    cluster.run(120_000);
    expect(cluster.suspicions).toEqual([]);
  });
});

test('30 % loss makes nobody suspect in ten agent-hours, and a crash is still noticed', {
  tags: 'slow',
}, () => {
  const cluster = settled(5);
  cluster.network.lossOf = () => 0.3;
  cluster.run(2 * 3_600_000);
  expect(cluster.suspicions).toEqual([]);
  expect(measureCrashMs(cluster)).toBeLessThan(10_000);
});

test('when 30 % loss sets in among 50 hosts, false suspicions are rare, and soon end', {
  tags: 'slow',
}, () => {
  const cluster = settled(50);
  cluster.network.lossOf = () => 0.3;
  cluster.run(15_000);
  expect(cluster.suspicions.splice(0).length).toBeLessThanOrEqual(2);
  cluster.run(60_000);
  expect(cluster.suspicions).toEqual([]);
});

test('a host that can send but not receive becomes suspect, and stays that way', () => {
  const cluster = settled(5);
  const deaf = cluster.host(4);
  cluster.network.lossOf = (_from, to) => (to === deaf.number ? 1 : 0);
  expect(cluster.timeUntil((host) => host === deaf || host.isSuspecting(deaf))).toBeLessThan(
    20_000,
  );
  cluster.run(300_000);
  const byOthers = cluster.suspicions.filter(({ by }) => by !== deaf.number);
  expect(byOthers.map(({ of }) => of)).toEqual([4, 4, 4, 4]);
  expect(cluster.running.filter((host) => host.isSuspecting(deaf))).toHaveLength(4);

  cluster.network.lossOf = () => 0;
  expect(cluster.timeUntil(({ suspects }) => suspects.size === 0)).toBeLessThan(3000);
});

test('timeouts adapt to a round trip of 300 ms, so that agents stop repeating their probes', () => {
  const cluster = new GossipCluster(5);
  cluster.network.latencyMs = 150;
  cluster.run(60_000);
  expect(measureTraffic(cluster, 300_000)).toBeLessThan(1.2 * measureTraffic(settled(5), 300_000));
  expect(cluster.suspicions).toEqual([]);
  expect(measureCrashMs(cluster)).toBeLessThan(8000);
});

test('a stall of half a second goes unnoticed', () => {
  const cluster = settled(5);
  for (let i = 0; i < 40; i++) {
    cluster.stall(cluster.host(i % 5), 500);
    cluster.run(10_000);
  }
  expect(cluster.suspicions).toEqual([]);
});

test('after a long stall, a host is cleared at once and blames nobody', () => {
  const cluster = settled(5);
  cluster.stall(cluster.host(0), 30_000);
  cluster.run(30_000);
  expect(cluster.timeUntil(({ suspects }) => suspects.size === 0)).toBeLessThan(1000);
  cluster.run(30_000);
  expect(cluster.suspicions.map(({ of }) => of)).toEqual([0, 0, 0, 0]);
});

// News used to count as an overdue timer, so each change looked like a pause of our own process.
test('changing a tag does not reset the phi of a silent member', () => {
  const cluster = settled(2);
  const observer = cluster.host(0);
  const silent = observer.rowOf(cluster.host(1))!;
  cluster.crash(cluster.host(1));
  cluster.run(30_000);
  const before = observer.membership.phiOf(silent, asMonotonic(cluster.nowMs));
  cluster.setValues(observer, { [tagKey('web')]: '8080' });
  cluster.run(100);
  expect(observer.membership.phiOf(silent, asMonotonic(cluster.nowMs))).toBeGreaterThan(before);
});

// Late timers once stretched every timeout for as long as the quota applied.
test('hosts that a CPU quota keeps freezing notice a crash as soon as others', () => {
  const times = [1, 2, 3, 4, 5, 6, 7].map((seed) => {
    const cluster = new GossipCluster(5, { seed });
    for (const host of cluster.hosts) cluster.starve(host, 80, 20);
    cluster.run(40_000);
    return measureCrashMs(cluster);
  });
  expect(median(times)).toBeLessThan(3700);
});

// A host joined late, and found a dead member's session in the cluster state. A peer's doubt gave
// it that member's last counter, which it passed on without the doubt, so a third host listed it.
test('a member that only the layer above has listed is doubted as soon as a peer doubts it', () => {
  const cluster = settled(2);
  const [host, peer] = [cluster.host(0), cluster.host(1)];
  cluster.network.lossOf = (from, to) => Number(from === 0 || to === 0);
  const dead = cluster.start();
  cluster.timeUntil((other) => other !== peer || peer.rowOf(dead) !== undefined);
  cluster.crash(dead);

  const { id, incarnation, info } = dead.self;
  cluster.runStep(host, (step) => {
    host.list.add(new Member(id, incarnation, info, 0, step.now));
    const entries = [{ ...digestItemOf(peer.rowOf(dead)!, step.now), isDoubted: true }];
    host.membership.receive(peer.address, peer.header(step.now), { kind: 'news', entries }, step);
  });
  expect(host.rowOf(dead)!.isDoubted).toBe(true);
});
