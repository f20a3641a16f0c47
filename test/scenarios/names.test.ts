// When two hosts have the same name, the one with a session keeps it and the other exits (R2).
// A gossip-only agent has no session, and stays hidden behind the host that was there first.
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import { ELSEWHERE, type SimulatedAgentOptions } from '../simulator/script/cluster.ts';
import { atRest, grownCluster, quorate } from '../simulator/script/setups.ts';

test('a host that is renamed to a name in use exits, and the running member keeps the name', () => {
  const { cluster, all } = atRest(4);
  const [n1, ...rest] = all;
  n1.command({ kind: 'stop' });
  cluster.pass(5_000);
  const renamed = cluster.restart(n1, { name: 'n4', seeds: rest.map(({ address }) => address) });
  cluster.pass(20_000);
  expect([renamed, ...rest].map(({ exit }) => exit?.reason ?? null)).toStrictEqual([
    'name-clash',
    null,
    null,
    null,
  ]);
  expect(rest.map(quorate)).toStrictEqual([true, true, true]);
});

describe('a member keeps its name', () => {
  test('against a new host', () => {
    const { cluster, all } = grownCluster(2, 20_000);
    const [voter, other] = all;
    const newcomer = cluster.join('n1', other);
    cluster.pass(20_000);
    expect([voter, other, newcomer].map(({ exit }) => exit?.reason ?? null)).toStrictEqual([
      null,
      null,
      'name-clash',
    ]);
    expect([voter, other].map(quorate)).toStrictEqual([true, true]);
  });

  test('when the failed host that it replaced returns', () => {
    const { cluster, all } = atRest(3);
    const [dead, ...rest] = all;
    dead.crash();
    cluster.pass(10_000);
    const seeds = rest.map(({ address }) => address);
    const replacement = cluster.addAgent({ name: 'n1', cluster: null, seeds });
    cluster.pass(60_000);
    expect(replacement.node.clusterState?.voters.map(({ id }) => id)).toContain(
      replacement.node.id,
    );

    const again = cluster.restart(dead, { seeds, address: ELSEWHERE });
    cluster.pass(20_000);
    expect([replacement, again].map(({ exit }) => exit?.reason ?? null)).toStrictEqual([
      null,
      'name-clash',
    ]);
    expect([replacement, ...rest].map(quorate)).toStrictEqual([true, true, true]);
  });
});

test('late packets of a crashed process do not hide the one that has replaced it', () => {
  const { cluster, all } = atRest(5);
  const [observer, crashed, ...rest] = all;
  // Without a majority, the old process keeps its session, and only gossip can tell the two apart.
  for (const agent of rest) agent.crash();
  cluster.delayMs = (from) => (from === crashed.address ? 12_000 : 1);
  cluster.pass(3_000);
  crashed.crash();
  cluster.delayMs = () => 1;
  cluster.pass(5_000);
  const successor = cluster.restart(crashed);

  cluster.pass(3_000);
  for (let ms = 0; ms < 5_000; ms += 10) {
    const shown = observer.node.members(observer.nowMs()).find(({ name }) => name === 'n2');
    expect(shown?.incarnation).toStrictEqual(
      successor.node.members(successor.nowMs()).find(({ isSelf }) => isSelf)?.incarnation,
    );
    cluster.pass(10);
  }
});

test('a forgotten process whose introduction arrives late is only shown until we probe it', () => {
  const { cluster, all } = atRest(3);
  const [observer, seed] = all;
  cluster.isCapturing = true;
  const crashed = cluster.join('n4', seed);
  cluster.pass(3_000);
  cluster.isCapturing = false;
  crashed.crash();
  cluster.pass(6_000);
  const successor = cluster.join('n4', seed, { address: crashed.address });
  cluster.pass(30_000);

  const shown = () => observer.node.members(observer.nowMs()).find(({ name }) => name === 'n4');
  cluster.world.links.replayedUntilMs = cluster.scheduler.nowMs;
  for (const { from, to, bytes } of cluster.captured) {
    if (from === crashed.address && to === observer.address) cluster.resend(from, to, bytes);
  }
  cluster.pass(1);
  expect(shown()?.id).toBe(crashed.node.id);

  cluster.pass(2_000);
  expect(shown()).toMatchObject({ id: successor.node.id, state: 'alive' });
  expect(quorate(successor)).toBe(true);
});

describe('a gossip-only agent', () => {
  const GOSSIP_ONLY = { cluster: null, isGossipOnly: true, hasVoterRole: false };

  function mixedFleet() {
    const { cluster, seeds } = atRest(3);
    const add = (name: string, options: Partial<SimulatedAgentOptions> = {}) =>
      cluster.addAgent({ name, seeds, ...GOSSIP_ONLY, ...options });
    const gossipers = ['g1', 'g2', 'g3'].map((name) => add(name));
    cluster.pass(10_000);
    return { cluster, add, gossipers };
  }

  test.each(['g1', 'n2'])('never takes the row of the running host %s', (name) => {
    const { cluster, add } = mixedFleet();
    const all = [...cluster.agents];
    const { address } = all.find(({ node }) => node.name === name)!;
    const eventCounts = all.map(({ memberEvents }) => memberEvents.length);

    const intruder = add(name);
    cluster.pass(30_000);

    expect(all.map(({ memberEvents }) => memberEvents.length)).toEqual(eventCounts);
    for (const agent of [...all, intruder]) expect(agent.view(name)?.address).toBe(address);
  });

  test.each([
    ['a day behind', { wallMs: -86_400_000 }],
    ['a day ahead', { wallMs: 86_400_000 }],
    ['1 % fast', { rate: 1.01 }],
  ])('does not take the row of a running host if its own clock is %s', (_, clock) => {
    const { cluster, add, gossipers } = mixedFleet();
    const all = [...cluster.agents];
    const eventCounts = all.map(({ memberEvents }) => memberEvents.length);

    add('g1', clock);
    cluster.pass(30_000);

    expect(all.map(({ memberEvents }) => memberEvents.length)).toEqual(eventCounts);
    for (const agent of all) expect(agent.view('g1')?.address).toBe(gossipers[0]!.address);
  });

  // Going by its counter, the running host began a minute later than it did.
  test('does not take the row of a running host that was once frozen along with its clock', () => {
    const { cluster, add, gossipers } = mixedFleet();
    const first = gossipers[0]!;
    first.pause();
    cluster.pass(60_000);
    first.host.clock.loseTime(60_000);
    first.resume();
    cluster.pass(5000);
    const observers = cluster.agents.filter((agent) => agent !== first);
    const eventCounts = observers.map(({ memberEvents }) => memberEvents.length);

    add('g1');
    cluster.pass(30_000);

    expect(observers.map(({ memberEvents }) => memberEvents.length)).toEqual(eventCounts);
    for (const agent of observers) expect(agent.view('g1')?.address).toBe(first.address);
  });

  test('stays hidden from an agent that starts after both, whichever of them is its seed', () => {
    const { cluster, add, gossipers } = mixedFleet();
    const first = gossipers[0]!;
    const second = add('g1');
    cluster.pass(10_000);

    const observers = [first, second].map(({ address }, i) =>
      add(`late-${i}`, { seeds: [address] }),
    );
    cluster.pass(5000);

    for (const agent of observers) expect(agent.view('g1')?.address).toBe(first.address);
  });

  test('gets the name once the first host has gone', () => {
    const { cluster, add, gossipers } = mixedFleet();
    const second = add('g1');
    cluster.pass(10_000);

    gossipers[0]!.crash();
    cluster.pass(10_000);

    for (const agent of [second, ...gossipers.slice(1)]) {
      expect(agent.view('g1')).toMatchObject({ address: second.address, state: 'alive' });
    }
  });

  test('that restarts at another address along with nine others does not wait for the roll call', () => {
    const { cluster, add, gossipers } = mixedFleet();
    const rack = Array.from({ length: 10 }, (_, i) => add(`rack-${i}`));
    cluster.pass(10_000);

    for (const agent of rack) agent.crash();
    cluster.pass(100);
    const restarted = rack.map(({ node }) => add(node.name));
    const areRowsRight = () =>
      gossipers.flatMap((observer) =>
        restarted.map(({ node, address }) => observer.view(node.name)?.address === address),
      );

    // Gossip itself may take four seconds to bring the last of them to the last list.
    cluster.pass(2500);
    const early = areRowsRight();
    expect(early.filter(Boolean).length / early.length).toBeGreaterThan(2 / 3);

    cluster.pass(2500);
    expect(areRowsRight()).not.toContain(false);
  });

  test('that restarts at another address is listed there before its old process is suspect', () => {
    const { cluster, add, gossipers } = mixedFleet();
    const [crashed, ...others] = gossipers;
    const observers = cluster.agents.filter((agent) => agent !== crashed);

    crashed!.crash();
    cluster.pass(100);
    const restarted = add('g1');
    cluster.pass(1300);

    for (const agent of observers) expect(agent.view('g1')?.address).toBe(restarted.address);
    cluster.pass(10_000);
    for (const { memberEvents } of others) {
      expect(memberEvents.map(({ type }) => type)).not.toContain('member-suspect');
    }
  });
});
