// Which roll calls a host joins, and what it takes from a roll. Random runs seldom reach these
// rules, so we hand the packets to host 0 ourselves.

import { expect, test } from 'vitest';
import { type GossipMessage, shortIdOf } from '../../../src/membership/index.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { cutOff, massFailure } from '../../simulator/membership/fleet-figures.ts';

function setUp() {
  const cluster = new GossipCluster(5);
  cluster.run(5000);
  const [host, peer] = [cluster.host(0), cluster.host(1)];
  const sent: GossipMessage[] = [];
  cluster.network.onSend = ({ from, message }) => {
    if (from === host) sent.push(message);
  };
  const deliver = (message: GossipMessage): void => {
    sent.length = 0;
    cluster.runStep(host, (step) =>
      host.membership.receive(peer.address, peer.header(step.now), message, step),
    );
  };
  /** Returns the host's answer. */
  const call = (ageMs = 0, id = cluster.random.uint32()) => {
    deliver({ kind: 'call', id, ageMs, rollSize: 0, wanted: [] });
    return sent.find((message) => message.kind === 'roll')!;
  };
  const joinCount = () => host.membership.stats.get('roll_calls');
  return { cluster, host, deliver, call, joinCount, sent };
}

// With a host absent, a roll call lasts three seconds.
test('a newer roll call gets none of our old roll, and we join it when ours has ended', () => {
  const { cluster, call, joinCount } = setUp();
  massFailure(cluster, 1);
  call();
  cluster.run(2500);
  expect(call(2500).present).toHaveLength(4);
  expect(call()).toMatchObject({ isTakingPart: false, present: [] });
  expect(joinCount()).toBe(1);
  cluster.run(1500);
  expect(joinCount()).toBe(2);
});

test('but not if that one is over by then', () => {
  const { cluster, host, call, joinCount } = setUp();
  massFailure(cluster, 1);
  call();
  cluster.run(2500);
  call();
  // Calls that waited in its socket would look like yet another roll call.
  const wakesAtMs = cluster.nowMs + 6200;
  cluster.network.lossOf = (_, to) => Number(to === 0 && cluster.nowMs < wakesAtMs);
  cluster.run(200);
  cluster.stall(host, 6000);
  cluster.run(10_000);
  expect(joinCount()).toBe(1);
});

// It would otherwise have to call everybody itself, give up too soon, and suspect healthy hosts.
test('a host that has slept through a roll call still gets our roll', () => {
  const { cluster, call, joinCount } = setUp();
  call(0, 7);
  cluster.run(5000);
  expect(call(0, 7)).toMatchObject({ isTakingPart: true });
  expect(joinCount()).toBe(1);
});

test('we join every roll call, and stop calling once nobody is absent', () => {
  const { cluster, call, sent } = setUp();
  for (let i = 0; i < 5; i++) {
    expect(call().isTakingPart).toBe(true);
    cluster.run(10_000);
    expect(sent.filter(({ kind }) => kind === 'call').length).toBeLessThan(12);
  }
});

test.for([
  { ageMs: 0, staysSuspect: false },
  { ageMs: 10_000, staysSuspect: true },
])(
  'a roll only ends a suspicion that began before it (age: $ageMs ms)',
  ({ ageMs, staysSuspect }) => {
    const { cluster, host, call, deliver } = setUp();
    massFailure(cluster, 1);
    const suspect = cluster.host(4);
    call();
    const present = [shortIdOf(suspect.self)];
    deliver({ kind: 'roll', isTakingPart: true, ageMs, present, echo: host.self.counter });
    expect(host.isSuspecting(suspect)).toBe(staysSuspect);
  },
);

// We once relied on slow peers for their share of calls, and suspected hosts that nobody called.
test.for([
  { peerRoll: [], keepsCalling: true },
  { peerRoll: [1, 2, 3], keepsCalling: false },
])(
  'we keep calling the absent only while our peers are behind ($peerRoll)',
  ({ peerRoll, keepsCalling }) => {
    const { cluster, host, call, deliver } = setUp();
    const showRoll = (numbers: readonly number[]): void => {
      const present = numbers.map((number) => shortIdOf(cluster.host(number).self));
      deliver({ kind: 'roll', isTakingPart: true, ageMs: 0, present, echo: host.self.counter });
    };
    cluster.network.lossOf = () => 1;
    call();
    showRoll([2, 3]);
    for (let turn = 0; turn < 9; turn++) {
      cluster.run(150);
      showRoll(peerRoll);
    }

    const called = new Set<number>();
    cluster.network.onSend = ({ from, to, message }) => {
      if (from === host && message.kind === 'call') called.add(to.number);
    };
    cluster.run(1000);
    expect(called.has(4)).toBe(keepsCalling);
  },
);

// Calls that had waited in their sockets looked new, so the starved hosts kept restarting it.
test('a roll call does not echo between starved hosts and the rest', () => {
  const cluster = new GossipCluster(30);
  for (const host of cluster.hosts.slice(20, 23)) {
    cluster.starve(host, 5000);
    cluster.run(770);
  }
  cluster.run(60_000);
  cutOff(cluster, 1);
  cluster.network.lossOf = () => 0;
  cluster.run(90_000);
  expect(cluster.host(10).membership.stats.get('roll_calls')).toBeLessThanOrEqual(6);
});

test('thousands of absent hosts become suspect over several steps, while the list is unsettled', () => {
  const cluster = new GossipCluster(3000, { runningCount: 3 });
  const host = cluster.host(0);
  const changeCounts: number[] = [];
  const sidesMeanwhile = new Set<string>();
  cluster.onStep = (stepped, changed) => {
    if (stepped !== host) return;
    changeCounts.push(changed.length);
    if (changed.length > 100) sidesMeanwhile.add(host.side);
  };

  cluster.timeUntil(({ list }) => list.liveCount === 2);

  expect(host.list.liveCount).toBe(2);
  expect(Math.max(...changeCounts)).toBe(512);
  expect([...sidesMeanwhile]).toEqual(['unknown', 'minority']);
});
