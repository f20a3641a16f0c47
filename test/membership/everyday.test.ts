// How soon every list is right after ordinary changes, and what that costs. `npm run bench --
// everyday` plays the same scenes with 1,000 hosts.
//
// @module-tag slow

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { tagKey } from '../../src/membership/index.ts';
import { encode, PACKET_BYTES_MAX } from '../../src/network/wire/index.ts';
import { GossipCluster } from '../simulator/membership/cluster.ts';
import { everydayFleet, onTwoCores, play } from '../simulator/membership/everyday.ts';
import { measureCrashMs, median } from '../simulator/membership/figures.ts';

test.for([
  ['a fifth withdraw a tag', 300, 2000],
  ['all change a tag', 200, 2000],
  ['a fifth stop', 200, 4000],
  ['a fifth join', 200, 4000],
  ['a fifth restart', 200, 4000],
  ['a fifth restart at new addresses', 200, 4000],
] as const)('%s: all of %i lists are right within %i ms', ([scene, count, limitMs]) => {
  const cluster = everydayFleet(count);
  expect(play(cluster, scene).ms).toBeLessThanOrEqual(limitMs);
  expect(cluster.suspicions).toEqual([]);
});

test('changes during a partition are in every list 5 s after its repair', () => {
  const { ms } = play(everydayFleet(200), 'changes during a partition, after its repair');
  expect(ms).toBeLessThanOrEqual(5000);
});

// Nobody remembered having dropped these, so they caused roll calls for minutes.
test('old processes do not circulate, even if their successors have moved', () => {
  const { ms } = play(everydayFleet(100), 'a quarter move while others are paused');
  expect(ms).toBeLessThan(20_000);
});

describe('when 70 agents on two cores all change a tag at once', () => {
  // Half-empty packets used up the CPU, late answers became doubts, and those became roll calls.
  test('the changes share packets, and nobody is taken for dead', () => {
    const cluster = onTwoCores(everydayFleet(70));
    const { ms, datagrams, messages } = play(cluster, 'all change a tag at once');
    expect(ms).toBeLessThanOrEqual(5000);
    expect(datagrams).toBeLessThanOrEqual(100);
    expect(messages.call).toBeUndefined();
    expect(cluster.suspicions).toEqual([]);
  });

  test('agents whose own timers are late give their peers more time', () => {
    const cluster = onTwoCores(everydayFleet(70));
    cluster.network.datagramMs *= 1.4;
    expect(play(cluster, 'all change a tag at once').datagrams).toBeLessThanOrEqual(150);
  });
});

// In a fleet, a member's round trips are minutes old. They once stretched every attempt.
test('a host that was slow a minute ago is suspected almost as soon as any other', () => {
  const times = [1, 2, 3, 4, 5].map((seed) => {
    const cluster = everydayFleet(50, { seed });
    cluster.network.latencyMs = 300;
    cluster.run(20_000);
    cluster.network.latencyMs = 0;
    cluster.run(20_000);
    return measureCrashMs(cluster);
  });
  expect(median(times)).toBeLessThan(6500);
});

test('but one that is always slow is given its time', () => {
  const cluster = everydayFleet(20);
  cluster.starve(cluster.host(4), 2500);
  cluster.run(120_000);
  cluster.suspicions.length = 0;
  cluster.run(600_000);
  expect(cluster.suspicions.length).toBeLessThan(25);
});

// The list has to work where TCP is blocked.
test('however tightly deltas are packed, they fit in a datagram', () => {
  const sizes: number[] = [];
  const property = fc.property(fc.nat(8), fc.nat(60), fc.nat(40), (count, bytes, bits) => {
    const cluster = new GossipCluster(33);
    const tags = Array.from({ length: count }, (_, i) => [tagKey(`t${i}`), 'x'.repeat(bytes)]);
    for (const host of cluster.hosts) {
      host.self.overrule(2 ** bits);
      cluster.setValues(host, Object.fromEntries(tags));
    }
    cluster.start();
    cluster.network.onSend = ({ header, message }) => {
      if (message.kind !== 'member-deltas' || message.members.length === 1) return;
      const envelope = { ...header, clusterHash: 2 ** 31, stateVersion: 2 ** 41, message };
      sizes.push(encode([envelope]).length);
    };
    cluster.run(700);
  });

  fc.assert(property, { numRuns: 10 });
  expect(sizes.filter((size) => size > PACKET_BYTES_MAX)).toEqual([]);
});
