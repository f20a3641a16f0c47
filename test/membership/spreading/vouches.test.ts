// One answer ends a doubt everywhere, which bounds what the fleet sends to a half-alive host.

import { expect, test } from 'vitest';
import { digestItemOf } from '../../../src/membership/spreading/push-counters.ts';
import { GossipCluster } from '../../simulator/membership/cluster.ts';
import { wakeSmallHost, warmFleet } from '../../simulator/membership/fleet-figures.ts';

// It used to get 40 a second among 16, and 300 among 100.
test.each([16, 100])('a very lossy host among %i gets under 20 datagrams a second', (count) => {
  const cluster = warmFleet(count);
  const sick = cluster.host(7);
  cluster.network.lossOf = (from) => (from === sick.number ? 0.8 : 0);
  sick.receivedCount = 0;
  cluster.run(30_000);
  expect(sick.receivedCount / 30).toBeLessThan(20);
});

test('a small host among 1,000 is not kept down by probes when it wakes', {
  tags: 'slow',
  timeout: 300_000,
}, () => {
  const cluster = warmFleet(1000);
  const trials = cluster.hosts.slice(-3).map((host) => wakeSmallHost(cluster, host, 3500));
  const fullMs = Math.max(...trials.map((trial) => trial.fullMs));
  expect(fullMs).toBeGreaterThan(0);
  expect(fullMs).toBeLessThan(1000);
});

/** Host 0 hears about host 4 from peers that we play ourselves. */
function setUp() {
  const cluster = new GossipCluster(5);
  cluster.run(5000);
  const [host, subject] = [cluster.host(0), cluster.host(4)];
  const member = host.rowOf(subject)!;
  const vouchedTo: number[] = [];
  cluster.network.onSend = ({ from, to, message }) => {
    if (from === host && message.kind === 'vouch') vouchedTo.push(to.number);
  };
  const hear = (what: 'doubt' | 'vouch' | 'heartbeat', from: number, ageMs = 0): void =>
    cluster.runStep(host, (step) => {
      const peer = cluster.host(from);
      const counter = subject.self.counterAt(step.now);
      const entry = {
        ...digestItemOf(member, step.now),
        counter,
        ageMs,
        isDoubted: what === 'doubt',
      };
      const message = { kind: what === 'vouch' ? 'vouch' : 'news', entries: [entry] } as const;
      host.membership.receive(peer.address, peer.header(step.now), message, step);
    });
  return { member, vouchedTo, hear };
}

test('a vouch ends our probes, and goes to the other doubters once', () => {
  const { member, vouchedTo, hear } = setUp();
  hear('doubt', 1);
  hear('doubt', 2);
  expect(member.probe.state).toBe('probing');

  hear('vouch', 2, 100);
  hear('vouch', 3, 100);
  expect(member.probe.state).toBe('idle');
  expect(vouchedTo).toEqual([1]);
});

test('a doubt that a vouch has overtaken causes no probe', () => {
  const { member, vouchedTo, hear } = setUp();
  hear('vouch', 1);
  hear('doubt', 2);
  expect(member.probe.state).toBe('idle');
  expect(vouchedTo).toEqual([2]);
});

test('an old vouch ends nothing', () => {
  const { member, vouchedTo, hear } = setUp();
  hear('doubt', 1);
  hear('vouch', 2, 2000);
  expect(member.probe.state).toBe('probing');
  expect(vouchedTo).toEqual([]);
});

// Otherwise a host that can only send would never become suspect.
test('a mere heartbeat starts no vouch', () => {
  const { vouchedTo, hear } = setUp();
  hear('doubt', 1);
  hear('heartbeat', 2);
  expect(vouchedTo).toEqual([]);
});

// A doubt that only went to the far side earned no vouch, and nobody repeated it.
test.each([1, 2, 3])(
  'two groups that meet through one host stop suspecting each other (seed %i)',
  (seed) => {
    const cluster = new GossipCluster(12, { seed });
    cluster.network.lossOf = (from, to) => Number(from !== 0 && to !== 0 && from % 2 !== to % 2);
    cluster.run(20_000);
    cluster.suspicions.length = 0;
    cluster.run(60_000);
    expect(cluster.suspicions).toEqual([]);
  },
);
