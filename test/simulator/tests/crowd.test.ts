// Members that are merely slow must not be declared failed, even if all are slow at once.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { seedOf, type World } from '../world/world.ts';
import { bareCluster } from './bare-cluster.ts';

function quorateCount({ hosts }: World): number {
  return hosts.filter(({ isQuorate }) => isQuorate).length;
}

test.each([3, 5, 8])('a pause of the whole machine causes no failure: seed %i', (seed) => {
  const { world, eventsOfType } = bareCluster(seed, 24, 7);
  world.scheduler.at(20_000, () => {
    for (const host of world.hosts) host.pause();
  });
  world.scheduler.at(24_000, () => {
    for (const host of world.hosts) host.resume();
  });
  world.run(35_000);
  expect(quorateCount(world)).toBe(24);
  expect(eventsOfType('member-failed')).toStrictEqual([]);

  let sent = 0;
  world.links.onSent = () => (sent += 1);
  world.run(37_000);
  // An idle cluster of this size sends about 400 packets per second.
  expect(sent).toBeLessThan(1600);
});

test('an agent with slow answers does not become quorate until they are fast enough', () => {
  const { world, eventsOfType } = bareCluster(1, 3, 0);
  // A round trip takes more than half of a lease.
  world.links.extraDelayMs = (from, to, kind) =>
    kind === 'datagram' && world.nowMs < 20_000 && (from === 2 || to === 2) ? 850 : 0;
  for (const name of ['n1', 'n2', 'n3']) {
    world
      .addHost({ name, isFounder: name === 'n1', seeds: name === 'n1' ? [] : [seedOf('n1')] })
      .start();
  }

  world.run(19_000);
  expect(quorateCount(world)).toBe(2);
  world.run(21_500);
  expect(quorateCount(world)).toBe(3);
  expect(eventsOfType('fenced')).toStrictEqual([]);
});
