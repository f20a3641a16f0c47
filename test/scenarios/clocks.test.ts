// Clocks at their allowed limits, pauses of any length, and one-way network failures (R1).
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import { atRest } from '../simulator/script/setups.ts';

describe('clocks', () => {
  for (const pauseMs of [3000, 4600, 65_000]) {
    test(`a host that pauses for ${pauseMs / 1000} s declares nobody failed, and everyone agrees afterward`, () => {
      const { cluster, all } = atRest(5);
      all[2].pause();
      cluster.pass(pauseMs);
      all[2].resume();
      cluster.pass(30_000);

      for (const agent of all) {
        expect(agent.memberSummary()).toBe('n1:alive n2:alive n3:alive n4:alive n5:alive');
      }
      expect(all[2].events.filter((event) => event.type === 'member-failed')).toEqual([]);
      for (const agent of all) {
        expect(
          agent.events.filter((event) => event.type === 'member-failed' && event.member !== 'n3'),
        ).toEqual([]);
      }
    });
  }

  test('a machine frozen for 3 s along with its clock is suspected at most once, and soon cleared', () => {
    const { cluster, all } = atRest(5);
    cluster.switchOff({
      'I7-one-interval-per-session': "n3's clocks stop, so its lease outlasts real time",
    });
    all[2].pause();
    cluster.pass(3000);
    all[2].host.clock.loseTime(3000);
    all[2].resume();
    cluster.pass(1000);

    expect(all.map((agent) => agent.view('n3')?.state)).toEqual([
      'alive',
      'alive',
      'alive',
      'alive',
      'alive',
    ]);

    cluster.pass(60_000);
    for (const agent of all) {
      const events = agent.memberEvents
        .filter((event) => event.member === 'n3' && event.type !== 'member-joined')
        .map((event) => event.type);
      expect([[], ['member-suspect', 'member-alive']]).toContainEqual(events);
    }
  });

  test('a one-way cut between two members does not cause endless new sessions', () => {
    const { cluster, all } = atRest(2, {}, 10_000);
    const [a, b] = all;
    const before = a.node.sessionNumber + b.node.sessionNumber;
    cluster.cutOneWay([a], [b]);
    cluster.pass(120_000);
    expect(a.node.sessionNumber + b.node.sessionNumber - before).toBeLessThanOrEqual(
      120_000 / 4500,
    );
    cluster.heal();
    cluster.pass(30_000);
    for (const agent of [a, b]) expect(agent.memberSummary()).toBe('n1:alive n2:alive');
  });
});
