// Slow answers must not be mistaken for lost ones (R3): every needless retry adds load, and load is
// a common reason for slow answers.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { range } from '../scenes/simulation.ts';
import { bareCluster } from './bare-cluster.ts';

const HOSTS = 5;
const SLOW_FROM_MS = 5000;
/** By then, the agents have measured the new round trip. */
const COUNT_FROM_MS = 15_000;
const END_MS = 35_000;

/** Counts the datagrams of five voters whose packets all take `delayMs` longer. */
function countDatagrams(delayMs: number, locks: number): number {
  const { sim, world, eventsOfType } = bareCluster(1, HOSTS, HOSTS);
  world.links.extraDelayMs = () => (world.nowMs < SLOW_FROM_MS ? 0 : delayMs);
  let count = 0;
  world.links.onSent = () => {
    if (world.nowMs >= COUNT_FROM_MS) count += 1;
  };
  for (const i of range(0, locks)) {
    const request = { number: 1, lock: `lock-${i}`, slots: 1, priority: 0 };
    sim.command(COUNT_FROM_MS + 2000 * i, i, { kind: 'request-lock', ...request });
  }
  world.run(END_MS);

  expect(world.violation).toBeNull();
  expect(eventsOfType('fenced')).toEqual([]);
  const assigned = sim.host(0).disk.durable?.clusterState?.assignments ?? [];
  expect(assigned.filter(({ lock }) => lock.startsWith('lock-'))).toHaveLength(locks);
  return count;
}

test.each([300, 600])('a delay of %i ms at most doubles the idle traffic', (delayMs) => {
  expect(countDatagrams(delayMs, 0)).toBeLessThanOrEqual(2 * countDatagrams(0, 0));
});

test.each([300, 600])('a delay of %i ms at most doubles the traffic with locks', (delayMs) => {
  expect(countDatagrams(delayMs, HOSTS)).toBeLessThanOrEqual(2 * countDatagrams(0, HOSTS));
});

// This network is at the limit of what a lease of 3 s can bear: a round trip takes 1.2 s, and one
// in five is lost. Whether a given run has a fence is luck, so we count over many.
test('with a delay of 600 ms and 10 % loss, a host is fenced less than once in ten minutes', () => {
  const RUNS = 20;
  let fenceCount = 0;
  for (const seed of range(1, RUNS + 1)) {
    const { sim, world, eventsOfType } = bareCluster(seed, HOSTS, HOSTS);
    world.links.extraDelayMs = () => {
      if (world.nowMs < SLOW_FROM_MS) return 0;
      return sim.random.chance(0.1) ? null : 600;
    };
    world.run(SLOW_FROM_MS + 60_000);
    expect(world.violation).toBeNull();
    fenceCount += eventsOfType('fenced').length;
  }
  expect(fenceCount).toBeLessThan((RUNS * HOSTS) / 10);
});
