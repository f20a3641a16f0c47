// Two hosts with the same name: the one with a session keeps it, and the other one exits (R2).

import { describe, expect, test } from 'vitest';
import { ELSEWHERE } from '../support/simulated-cluster.ts';
import { atRest, grown, quorate } from '../support/watch.ts';

test('a host that is renamed to a name in use exits, and the running member keeps the name', () => {
  const { cluster, all } = atRest(4);
  const [n1, ...rest] = all;
  n1.command({ kind: 'stop' });
  cluster.pass(5_000);
  const renamed = cluster.restart(n1, { name: 'n4', seeds: rest.map(({ address }) => address) });
  cluster.pass(20_000);
  expect([renamed, ...rest].map(({ exit }) => exit?.reason ?? null)).toStrictEqual(['name-clash', null, null, null]);
  expect(rest.map(quorate)).toStrictEqual([true, true, true]);
});

describe('a member keeps its name', () => {
  test('against a new host', () => {
    const { cluster, all } = grown(2, 20_000);
    const [voter, other] = all;
    const newcomer = cluster.join('n1', other);
    cluster.pass(20_000);
    expect([voter, other, newcomer].map(({ exit }) => exit?.reason ?? null)).toStrictEqual([null, null, 'name-clash']);
    expect([voter, other].map(quorate)).toStrictEqual([true, true]);
  });

  test('as the replacement of a failed host that returns', () => {
    const { cluster, all } = atRest(3);
    const [dead, ...rest] = all;
    dead.driver.halt();
    cluster.pass(10_000);
    const seeds = rest.map(({ address }) => address);
    const replacement = cluster.addAgent({ name: 'n1', cluster: null, seeds });
    cluster.pass(60_000);
    expect(replacement.node.record?.voters.map(({ id }) => id)).toContain(replacement.node.id);
    const again = cluster.restart(dead, { seeds, address: ELSEWHERE });
    cluster.pass(20_000);
    expect([replacement, again].map(({ exit }) => exit?.reason ?? null)).toStrictEqual([null, 'name-clash']);
    expect([replacement, ...rest].map(quorate)).toStrictEqual([true, true, true]);
  });
});
