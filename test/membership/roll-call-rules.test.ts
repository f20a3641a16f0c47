// Which roll calls a host joins, and what it takes from a roll. Random runs seldom reach these
// rules, so we hand the packets to host 0 ourselves.

import { expect, test } from 'vitest';
import { type GossipMessage, shortIdOf } from '../../src/membership/index.ts';
import { GossipCluster } from '../simulator/membership/cluster.ts';
import { massFailure } from '../simulator/membership/fleet-figures.ts';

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
    cluster.act(host, (step) =>
      host.membership.receive(peer.address, peer.header(step.now), message, step),
    );
  };
  /** Returns the host's answer. */
  const call = (starter: number, ageMs = 0) => {
    deliver({ kind: 'call', starter, ageMs, rollSize: 0, wanted: [] });
    return sent.find((message) => message.kind === 'roll')!;
  };
  const startersJoined = () =>
    sent.flatMap((message) => (message.kind === 'call' ? message.starter : []));
  return { cluster, host, deliver, call, startersJoined };
}

test('a newer roll call gets none of our old roll, and we join it when ours has ended', () => {
  const { cluster, call, startersJoined } = setUp();
  call(1);
  cluster.run(2500);
  expect(call(1, 2500).present).toHaveLength(5);
  expect(call(2)).toMatchObject({ isTakingPart: false, present: [] });
  cluster.run(1500);
  expect(startersJoined()).toContain(2);
});

test('but not if that one is over by then', () => {
  const { cluster, host, call, startersJoined } = setUp();
  call(1);
  cluster.run(2500);
  call(2);
  cluster.stall(host, 6000);
  cluster.run(10_000);
  expect(startersJoined()).not.toContain(2);
});

test('a starter gets two roll calls in ten minutes', () => {
  const { cluster, call } = setUp();
  const joins = [1, 1, 1, 2].map((starter) => {
    cluster.run(10_000);
    return call(starter).isTakingPart;
  });
  expect(joins).toEqual([true, true, false, true]);
  cluster.run(600_000);
  expect(call(1).isTakingPart).toBe(true);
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
    call(1);
    const present = [shortIdOf(suspect.self)];
    deliver({ kind: 'roll', isTakingPart: true, ageMs, present, echo: host.self.counter });
    expect(host.isSuspicious(suspect)).toBe(staysSuspect);
  },
);
