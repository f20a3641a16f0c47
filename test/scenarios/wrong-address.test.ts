// A host's packets come from one address while it advertises another. If that one is wrong, every
// host says so. If it works, as behind NAT, no other fault may make it look wrong.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { addressProblems } from '../../src/agent/problems/address-problems.ts';
import { type Address, address, Random } from '../../src/quorum/index.ts';
import {
  ELSEWHERE,
  type SimulatedAgent,
  type SimulatedAgentOptions,
  SimulatedCluster,
} from '../simulator/script/cluster.ts';

function advertising(advertised: Address, options: Partial<SimulatedAgentOptions> = {}) {
  const cluster = new SimulatedCluster();
  // This tells the checkers that not every packet gets through.
  cluster.shouldDrop = () => false;
  const others = cluster.addAgents(3);
  cluster.pass(3000);
  const n4 = cluster.join('n4', others[0], options);
  n4.command({ kind: 'set-address', address: advertised });
  return { cluster, others, n4 };
}

function messagesOf({ node, host }: SimulatedAgent): string[] {
  return addressProblems(node.diagnosis(host.clock.nowMs())).map(({ message }) => message);
}

function verdictOf({ node, host }: SimulatedAgent) {
  return node.wrongAddress(host.clock.nowMs());
}

test.each([
  ['a member', {}],
  ['a gossip-only host', { isGossipOnly: true }],
])('every host keeps naming the wrong address of %s', (_role, options) => {
  const { cluster, others, n4 } = advertising(ELSEWHERE, options);
  for (let i = 0; i < 4; i++) {
    cluster.pass(10_000);
    for (const agent of [...others, n4]) {
      expect(messagesOf(agent)).toStrictEqual([
        "n4 advertises 10.0.0.77:7946, where it doesn't answer, but its packets come from 10.0.0.4",
      ]);
    }
  }
  expect(verdictOf(n4)?.worksForOthers).toBe(false);
});

test('a host knows if its address is only wrong for some', () => {
  const { cluster, others, n4 } = advertising(ELSEWHERE);
  cluster.world.secondAddresses.set(ELSEWHERE, n4.address);
  cluster.shouldDrop = ({ from, to, messages }) =>
    from === others[0] && to === n4 && messages.some(({ kind }) => kind === 'push');
  cluster.pass(30_000);
  expect(verdictOf(n4)).toStrictEqual({ peer: others[0].address, worksForOthers: true });
});

test('packets from another port of the same host point to conntrack', () => {
  const { cluster, others } = advertising(address('10.0.0.4:8000'));
  cluster.pass(10_000);
  expect(messagesOf(others[0])).toStrictEqual([expect.stringContaining('stale conntrack entry')]);
});

test.each(['moves', 'becomes reachable'])('the problem ends as soon as the host %s', (how) => {
  const { cluster, others, n4 } = advertising(ELSEWHERE);
  cluster.pass(10_000);
  if (how === 'moves') n4.command({ kind: 'set-address', address: n4.address });
  else cluster.world.secondAddresses.set(ELSEWHERE, n4.address);
  cluster.pass(3000);
  expect([...others, n4].flatMap(messagesOf)).toStrictEqual([]);
});

test('the problem does not outlive the host', () => {
  const { cluster, others, n4 } = advertising(ELSEWHERE);
  cluster.pass(10_000);
  n4.crash();
  cluster.pass(20_000);
  expect(others.flatMap(messagesOf)).toStrictEqual([]);
});

test('partitions and packet loss do not make an address behind NAT look wrong', () => {
  const { cluster, others, n4 } = advertising(ELSEWHERE);
  cluster.world.secondAddresses.set(ELSEWHERE, n4.address);
  let wasBlamed = false;
  cluster.afterEachJob = () => {
    wasBlamed ||= verdictOf(n4) !== null;
  };
  for (const [senders, receivers] of [
    [[n4], others],
    [others, [n4]],
  ] as const) {
    cluster.pass(5000);
    cluster.cutOneWay(senders, receivers);
    cluster.pass(8000);
    cluster.heal();
  }

  const random = new Random(1);
  cluster.shouldDrop = () => random.chance(0.3);
  cluster.pass(60_000);
  expect(wasBlamed).toBe(false);
});
