// Asking the holder of a lock on another host to give it up (R8).

import { expect, test } from 'vitest';
import { release } from '../../support/holders.ts';
import type { SimulatedAgent } from '../../support/simulated-cluster.ts';
import { atRest } from '../../support/watch.ts';

const request = { kind: 'request-lock', lock: 'web', slots: 1, priority: 0 } as const;

function mustEnd(one: SimulatedAgent): boolean[] {
  const places = one.held().filter(({ lock }) => lock === request.lock);
  return places.map((place) => place.mustEnd);
}

test('a request to move a lock reaches the holder through other members', () => {
  const { cluster, all } = atRest(3);
  const [holder, other] = all;
  holder.command({ ...request, number: 1 });
  cluster.pass(1000);
  expect(mustEnd(holder)).toStrictEqual([false]);
  cluster.cut([holder], [other]);
  const asked = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(2000);
  expect(mustEnd(holder)).toStrictEqual([true]);
  expect(asked.result).toStrictEqual({ kind: 'done' });
});

test('`locks move` does not report success until the holder answers', () => {
  const { cluster, all } = atRest(3);
  const [holder, other] = all;
  holder.command({ ...request, number: 1 });
  cluster.pass(1000);
  cluster.cut([holder], all.slice(1));
  const asked = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(500);
  expect(asked.result).toBeNull();
  cluster.pass(3500);
  expect(asked.result).toMatchObject({ kind: 'refused', code: 'unreachable' });
});

// One version of the cluster state can assign several locks, which then have the same token.
test('`locks move` reports success when the lock is free, also if the holder has another lock with the same token', () => {
  const { cluster, all } = atRest(3);
  const [holder, other, third] = all;
  // The first request is decided alone, and the next two together.
  for (const [i, lock] of ['first', 'a', 'web'].entries())
    holder.command({ ...request, lock, number: i + 1 });
  cluster.pass(1000);
  const held = holder.held();
  expect(held.find(({ lock }) => lock === 'a')?.token).toBe(
    held.find(({ lock }) => lock === 'web')?.token,
  );
  // The answer of the holder is lost, so only the cluster state shows that the lock was released.
  cluster.cutOneWay([holder, third], [other]);
  const asked = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(100);
  expect(mustEnd(holder)).toStrictEqual([true]);
  release(holder, 3);
  cluster.pass(100);
  cluster.heal();
  cluster.pass(500);
  expect(asked.result).toStrictEqual({ kind: 'done' });
});

test('`locks move` ends one command of a lock with several slots, even if the host runs three of them', () => {
  const { cluster, all } = atRest(3);
  const [holder, other] = all;
  // The first request is decided alone, and the next ones together.
  holder.command({ ...request, lock: 'first', number: 9 });
  for (const number of [1, 2, 3]) holder.command({ ...request, slots: 3, number });
  cluster.pass(1000);
  const asked = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(500);
  expect(asked.result).toStrictEqual({ kind: 'done' });
  expect(mustEnd(holder).filter((must) => must)).toHaveLength(1);
  expect(mustEnd(holder)).toHaveLength(3);
});

test('a lock can also be moved from a host without a vote, which does not know the waiting requests', () => {
  const { cluster, all } = atRest(4, { maxVoters: 3 });
  const [holder, next, , withoutVote] = all;
  for (const one of [holder, next]) {
    one.command({ ...request, number: 1 });
    cluster.pass(1000);
  }
  const asked = withoutVote.command({ kind: 'yield', lock: 'web', to: next.node.name });
  cluster.pass(500);
  expect(asked.result).toStrictEqual({ kind: 'done' });
  release(holder);
  cluster.pass(500);
  expect(mustEnd(next)).toStrictEqual([false]);
});
