// The member list works without a cluster or a majority: any host that one member can hear shows up
// in every member's list.

import { expect, test } from 'vitest';
import { type Address, type MemberView, PROFILES } from '../../../src/quorum/index.ts';
import {
  type Agents,
  type SimulatedAgent,
  SimulatedCluster,
} from '../../simulator/script/cluster.ts';
import { atRest } from '../../simulator/script/setups.ts';

const SEEDS = ['10.0.0.1:7946', '10.0.0.2:7946'];
const { failMs } = PROFILES.lan;

/** How long it takes until all these agents show this list. */
function msUntil(
  cluster: SimulatedCluster,
  list: string,
  ...agents: readonly SimulatedAgent[]
): number {
  let ms = 0;
  for (; ms < 60_000 && agents.some((agent) => agent.memberSummary() !== list); ms += 50) {
    cluster.pass(50);
  }
  expect(agents.map((agent) => agent.memberSummary())).toStrictEqual(agents.map(() => list));
  return ms;
}

/** For each host, the reason it may not run services. */
function barred(agent: SimulatedAgent): Record<string, MemberView['ineligibleReason']> {
  return Object.fromEntries(
    agent.members().map(({ name, ineligibleReason }) => [name, ineligibleReason]),
  );
}

test('a lone host lists itself', () => {
  const cluster = new SimulatedCluster();
  const agent = cluster.addAgent({ name: 'a', cluster: null, seeds: SEEDS });
  cluster.pass(10_000);
  expect(agent.memberSummary()).toBe('a:alive');
  expect(barred(agent)).toStrictEqual({ a: 'no-cluster' });
});

test.each([
  ['that name each other', SEEDS, 0],
  ['of which only the first names the other', [], 0],
  ['that start a minute apart', SEEDS, 60_000],
])(
  'two hosts %s list each other within a second, and a crashed one stays suspect for an hour',
  (_which, seeds, apartMs) => {
    const cluster = new SimulatedCluster();
    const a = cluster.addAgent({ name: 'a', cluster: null, seeds: SEEDS });
    cluster.pass(apartMs);
    const b = cluster.addAgent({ name: 'b', cluster: null, seeds });
    expect(msUntil(cluster, 'a:alive b:alive', a, b)).toBeLessThanOrEqual(1000);
    cluster.pass(120_000);
    expect(a.memberSummary()).toBe('a:alive b:alive');
    expect(barred(b)).toStrictEqual({ a: 'no-cluster', b: 'no-cluster' });
    b.crash();
    expect(msUntil(cluster, 'a:alive b:suspect', a)).toBeLessThanOrEqual(failMs + 1000);
    cluster.pass(3_590_000);
    expect(a.memberSummary()).toBe('a:alive b:suspect');
    expect(msUntil(cluster, 'a:alive', a)).toBeLessThanOrEqual(12_000);
  },
);

test('in a minority, all hosts list a new one, even if only one of them reaches it', () => {
  const { cluster, all } = atRest(5);
  const [, , , d, e] = all;
  for (const dead of cluster.agents.slice(0, 3)) dead.crash();
  const haltedMs = cluster.scheduler.nowMs;

  cluster.pass(20_000);
  const address = '10.0.0.9:7946' as Address;
  cluster.cut([{ address }], [d]);
  const fresh = cluster.addAgent({ name: 'n9', address, cluster: null, seeds: [e.address] });
  const list = 'n1:suspect n2:suspect n3:suspect n4:fenced n5:fenced n9:alive';
  expect(msUntil(cluster, list, d, e)).toBeLessThanOrEqual(2000);
  // The newcomer only learns of the dead after a second, and then has to probe them itself.
  expect(msUntil(cluster, list, fresh)).toBeLessThanOrEqual(failMs + 2000);
  expect(barred(d)).toMatchObject({ n1: 'unknown', n4: 'no-majority' });

  // The list shows how long each host has been silent.
  const silentMs = cluster.scheduler.nowMs - haltedMs;
  for (const name of ['n1', 'n2', 'n3']) {
    expect(Math.abs(d.view(name)!.ageMs - silentMs)).toBeLessThan(2000);
  }
});

test('hosts that were never heard from still have valid times', () => {
  const { cluster, all } = atRest(3, {}, 10_000);
  for (const agent of all) agent.crash();
  const back = cluster.restart(all[0]);
  cluster.pass(1000);
  for (const { ageMs, since } of back.members()) {
    expect(ageMs >= 0).toBe(true);
    expect(ageMs <= 1100).toBe(true);
    expect(since >= 0).toBe(true);
  }
});

test('a dead host is not revived by a peer that was paused', () => {
  const cluster = new SimulatedCluster();
  const all = ['a', 'b', 'c'].map((name) =>
    cluster.addAgent({ name, cluster: null, seeds: SEEDS, hasVoterRole: false }),
  );
  const [a, b, c] = all as Agents;

  msUntil(cluster, 'a:alive b:alive c:alive', a, b, c);
  c.crash();
  cluster.pass(1000);
  // By b's clock, it heard from the dead host only a moment ago.
  cluster.switchOff({
    'no-resurrection': "b's clocks stop, so b itself shows c as alive for too long",
  });
  b.pause();
  cluster.pass(10_000);
  b.host.clock.loseTime(10_000);
  b.resume();
  for (let i = 0; i < 600; i++) {
    cluster.pass(100);
    expect(a.memberSummary()).toContain('c:suspect');
  }
  for (const agent of [a, b]) expect(agent.memberSummary()).toBe('a:alive b:alive c:suspect');
});
