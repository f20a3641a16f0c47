// A cluster of two hosts has one voter (R6).

import { expect, test } from 'vitest';
import type { Address } from '../../src/core/index.ts';
import { request } from '../support/holders.ts';
import { SimulatedCluster } from '../support/simulated-cluster.ts';
import { quorate } from '../support/watch.ts';

const THERE = '10.0.0.99:7946' as Address;

test('the other host follows when the address of the only voter changes', () => {
  const cluster = new SimulatedCluster();
  const n1 = cluster.addAgent({ name: 'n1' });
  const n2 = cluster.addAgent({ name: 'n2', cluster: null, seeds: [n1.address] });
  cluster.pass(20_000);
  n1.moveTo(THERE);
  n1.command({ kind: 'set-address', address: THERE });
  cluster.pass(300_000);
  expect([quorate(n1), quorate(n2), n2.view('n1')?.address]).toStrictEqual([true, true, THERE]);
});

test('the record says that the disk of the only voter is full', () => {
  const cluster = new SimulatedCluster();
  const n1 = cluster.addAgent({ name: 'n1' });
  cluster.addAgent({ name: 'n2', cluster: null, seeds: [n1.address] });
  cluster.pass(20_000);
  n1.command({ kind: 'set-full-disk', isFull: true });
  cluster.pass(30_000);
  expect(n1.saved.at(-1)!.record!.sessions.find(({ name }) => name === 'n1')!.meta.isDiskFull).toBe(true);
});

test('the only voter takes the newer record of the other host after its disk was restored', () => {
  const cluster = new SimulatedCluster();
  const n1 = cluster.addAgent({ name: 'n1' });
  const n2 = cluster.addAgent({ name: 'n2', cluster: null, seeds: [n1.address] });
  cluster.pass(10_000);
  const state = n1.saved.at(-1)!;
  cluster.pass(10_000);
  request(n2, 'web');
  cluster.pass(3000);
  n1.command({ kind: 'note', note: { topic: 'stopped', name: 'db', value: '', by: 'anna' } });
  cluster.pass(2000);
  n1.host.crash();
  cluster.pass(20_000);
  expect(n2.node.notes('stopped').length).toBe(1);
  const restored = cluster.restart(n1, { state });
  cluster.pass(40_000);
  expect([restored, n2].map(({ node }) => node.notes('stopped').length)).toStrictEqual([1, 1]);
});
