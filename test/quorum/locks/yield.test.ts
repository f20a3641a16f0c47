// Asking a lock's holder on another host to give it up (R8).

import { expect, test } from 'vitest';
import type { SimulatedAgent } from '../../simulator/script/cluster.ts';
import { release } from '../../simulator/script/holders.ts';
import { atRest } from '../../simulator/script/setups.ts';

const request = { kind: 'request-lock', lock: 'web', slots: 1, priority: 0 } as const;

function mustEnd(agent: SimulatedAgent): boolean[] {
  const places = agent.held().filter(({ lock }) => lock === request.lock);
  return places.map((place) => place.mustEnd);
}

test('a request to move a lock reaches the holder through other members', () => {
  const { cluster, all } = atRest(3);
  const [holder, other] = all;
  holder.command({ ...request, number: 1 });
  cluster.pass(1000);
  expect(mustEnd(holder)).toStrictEqual([false]);
  cluster.cut([holder], [other]);
  const move = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(2000);
  expect(mustEnd(holder)).toStrictEqual([true]);
  expect(move.result).toStrictEqual({ kind: 'done' });
});

test('`locks move` does not report success until the holder answers', () => {
  const { cluster, all } = atRest(3);
  const [holder, other] = all;
  holder.command({ ...request, number: 1 });
  cluster.pass(1000);
  cluster.cut([holder], all.slice(1));
  const move = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(500);
  expect(move.result).toBeNull();
  cluster.pass(3500);
  expect(move.result).toMatchObject({ kind: 'refused', code: 'unreachable' });
});

// Locks that are assigned in the same version of the cluster state share a token.
test('`locks move` succeeds once the lock is free, even if the holder has another lock with the same token', () => {
  const { cluster, all } = atRest(3);
  const [holder, other, third] = all;
  // The first request is decided alone, and the next two together.
  for (const [i, lock] of ['first', 'a', 'web'].entries()) {
    holder.command({ ...request, lock, number: i + 1 });
  }
  cluster.pass(1000);
  const held = holder.held();
  expect(held.find(({ lock }) => lock === 'a')?.token).toBe(
    held.find(({ lock }) => lock === 'web')?.token,
  );

  // The holder's answer is lost, so only the cluster state shows that the lock was released.
  cluster.cutOneWay([holder, third], [other]);
  const move = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(100);
  expect(mustEnd(holder)).toStrictEqual([true]);

  release(holder, 3);
  cluster.pass(100);
  cluster.heal();
  cluster.pass(500);
  expect(move.result).toStrictEqual({ kind: 'done' });
});

test('`locks move` ends one command of a lock with several slots, even if the host runs three of them', () => {
  const { cluster, all } = atRest(3);
  const [holder, other] = all;
  // The first request is decided alone, and the next ones together.
  holder.command({ ...request, lock: 'first', number: 9 });
  for (const number of [1, 2, 3]) holder.command({ ...request, slots: 3, number });
  cluster.pass(1000);
  const move = other.command({ kind: 'yield', lock: 'web', to: null });
  cluster.pass(500);
  expect(move.result).toStrictEqual({ kind: 'done' });
  expect(mustEnd(holder).filter((must) => must)).toHaveLength(1);
  expect(mustEnd(holder)).toHaveLength(3);
});

test('a lock can be moved from a non-voter, which does not know who is waiting', () => {
  const { cluster, all } = atRest(4, { maxVoters: 3 });
  const [holder, next, , withoutVote] = all;
  for (const agent of [holder, next]) {
    agent.command({ ...request, number: 1 });
    cluster.pass(1000);
  }
  const move = withoutVote.command({ kind: 'yield', lock: 'web', to: next.node.name });
  cluster.pass(500);
  expect(move.result).toStrictEqual({ kind: 'done' });
  release(holder);
  cluster.pass(500);
  expect(mustEnd(next)).toStrictEqual([false]);
});
