// Hash collisions between members, and what an idle agent does.
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import {
  type ClusterId,
  incarnationOf,
  nodeId,
  Random,
  type RunNonce,
} from '../../src/quorum/index.ts';
import { SimulatedCluster } from '../simulator/script/cluster.ts';
import { atRest } from '../simulator/script/setups.ts';

describe('hash collisions', () => {
  test('between two members do not cause a failure', () => {
    // Search for nonces that give two members the same low half of their incarnation.
    const [a, b] = collidingNonces(2, 3);
    const nonces: Record<number, { nonce: string }> = { 2: { nonce: a }, 3: { nonce: b } };
    const { all } = atRest(4, (ordinal) => nonces[ordinal] ?? {}, 60_000);
    for (const agent of all) {
      expect(agent.memberSummary()).toBe('n1:alive n2:alive n3:alive n4:alive');
      expect(agent.events.filter((event) => event.type === 'member-failed')).toEqual([]);
    }
  });
});

function collidingNonces(ordinalA: number, ordinalB: number): [string, string] {
  const seen = new Map<number, string>();
  const lowHalf = (ordinal: number, nonce: string): number => {
    const id = nodeId(ordinal.toString(16).padStart(2, '0').repeat(16));
    return incarnationOf(id, nonce as RunNonce).lo;
  };
  const random = new Random(1);
  for (let i = 0; i < 300_000; i++) {
    const nonce = random.hexId();
    seen.set(lowHalf(ordinalA, nonce), nonce);
    const mine = random.hexId();
    const other = seen.get(lowHalf(ordinalB, mine));
    if (other !== undefined) return [other, mine];
  }
  throw new Error('no collision found');
}

describe('an idle agent', () => {
  test('rarely wakes up', () => {
    const cluster = new SimulatedCluster();
    const all = cluster.addAgents(10);
    cluster.world.brokenAssumption = 'one-key-one-cluster';
    const alone = cluster.addAgent({
      name: 'alone',
      clusterName: 'other',
      cluster: 'd'.repeat(32) as ClusterId,
    });
    const joining = cluster.addAgent({ name: 'joining', cluster: null, seeds: ['10.7.7.7:7946'] });

    cluster.pass(60_000);
    const before = [all[0].wakeups, alone.wakeups, joining.wakeups];
    cluster.pass(60_000);
    const fired = [all[0].wakeups, alone.wakeups, joining.wakeups].map(
      (count, i) => count - before[i]!,
    );
    // Each second has two heartbeats, and eight checks for changes to propose.
    expect(fired[0]).toBeLessThan(60 * 14);
    expect(fired[1]).toBeLessThan(60 * 14);
    // Without a cluster, it retries its silent seeds once a second.
    expect(fired[2]).toBeLessThan(60 * 1.5);
  });

  test('emits each event once', () => {
    const { all } = atRest(8, {}, 30_000);
    for (const agent of all) {
      const events = agent.memberEvents.map(
        (event) => `${event.type} ${event.member} ${event.sessionNumber}`,
      );
      expect(new Set(events).size).toBe(events.length);
      expect(agent.memberEvents.every((event) => event.type === 'member-joined')).toBe(true);
      expect(agent.memberEvents.length).toBe(8);
    }
  });
});
