// A voter that has refused the end of a session supports it no more, until the version is decided (R2). Somebody has to decide that version.

import { expect, test } from 'vitest';
import { SimulatedCluster } from '../support/simulated-cluster.ts';
import { quorate } from '../support/watch.ts';

test('a host survives the loss of a voter, long after another one has refused the end of its session', () => {
  const cluster = new SimulatedCluster();
  const all = cluster.addAgents(4, () => ({ maxVoters: 3 }));
  const voters = all.slice(0, 3);
  cluster.pass(20_000);
  all[3]!.driver.halt();
  cluster.pass(10_000);
  const host = cluster.restart(all[3]!, { seeds: [all[0]!.address] });
  // It is cut off when it has asked for a session.
  let hasAsked = false;
  cluster.loses = ({ from, to, messages }) => {
    hasAsked ||= from === host && messages.some((one) => one.kind === 'heartbeat' && one.wantsSession);
    return hasAsked && to === host;
  };
  while (!hasAsked) cluster.pass(1);
  cluster.cut([host], voters);
  // The answers to the first poll are a second late, and the host is back by then.
  const late: (() => void)[] = [];
  let proposer = voters[0]!;
  cluster.loses = ({ from, to, messages, bytes }) => {
    if (!messages.some((one) => one.kind === 'promise' && one.leftMs[0] === 0)) return false;
    proposer = to!;
    late.push(() => cluster.network.send(from!.address, to!.address, bytes));
    return true;
  };
  for (let ms = 0; ms < 10_000 && late.length === 0; ms++) cluster.pass(1);
  cluster.heal();
  cluster.loses = ({ messages }) =>
    messages.some((one) => ['accept', 'prepare'].includes(one.kind === 'relayed' ? one.inner.kind : one.kind));
  cluster.pass(1100);
  for (const send of late) send();
  cluster.pass(1000);
  cluster.loses = null;
  cluster.pass(120_000);
  expect(quorate(host)).toBe(true);
  const sinceMs = cluster.scheduler.nowMs;
  voters.find((one) => one !== proposer)!.driver.halt();
  cluster.pass(10_000);
  expect(cluster.told(host, 'fenced', sinceMs)).toStrictEqual([]);
});
