// Who says that it is cut off, in a fleet of three voters and twenty gossip-only members.
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import { type SimulatedAgent, SimulatedCluster } from '../simulator/script/cluster.ts';
import { atRest } from '../simulator/script/setups.ts';

const GOSSIP_ONLY = { cluster: null, isGossipOnly: true, hasVoterRole: false };
const POLL_MS = 100;

function namesOf(agents: readonly SimulatedAgent[]): string[] {
  return agents.map(({ node }) => node.name).sort();
}

function fleet(voterCount = 3) {
  const cluster = new SimulatedCluster();
  const voters = voterCount > 0 ? cluster.addAgents(voterCount) : [];
  const hosts = Array.from({ length: 20 }, (_, i) => {
    const seeds = cluster.agents.slice(0, 3).map(({ address }) => address);
    return cluster.addAgent({ name: `g${i + 1}`, seeds, ...GOSSIP_ONLY });
  });
  cluster.pass(8000);

  const cutOff = new Set<string>();
  /** Lets time pass, and names a host each time that it begins or ceases to be cut off. */
  const changesWithin = (ms: number): string[] => {
    const changed: string[] = [];
    for (let passedMs = 0; passedMs < ms; passedMs += POLL_MS) {
      cluster.pass(POLL_MS);
      for (const { node } of cluster.agents) {
        if ((node.side === 'minority') === cutOff.has(node.name)) continue;
        if (!cutOff.delete(node.name)) cutOff.add(node.name);
        changed.push(node.name);
      }
    }
    return changed.sort();
  };
  const five = hosts.slice(15);
  return { cluster, voters, hosts, five, rest: [...voters, ...hosts.slice(0, 15)], changesWithin };
}

test.for([3, 0])(
  'with %i voters, five hosts know that they are cut off until it heals',
  (count) => {
    const { cluster, five, rest, changesWithin } = fleet(count);
    cluster.cut(five, rest);
    expect(changesWithin(6000)).toEqual(namesOf(five));
    expect(changesWithin(70_000)).toEqual([]);
    cluster.heal();
    expect(changesWithin(4000)).toEqual(namesOf(five));
  },
);

test('a host that starts inside a minority knows it too', () => {
  const { cluster, five, rest, changesWithin } = fleet(0);
  cluster.cut(five, rest);
  changesWithin(10_000);
  const newcomer = cluster.join('new', five[0]!, GOSSIP_ONLY);
  cluster.cut([newcomer], rest);
  expect(changesWithin(6000)).toEqual(['new']);
  expect(changesWithin(130_000)).toEqual([]);
  cluster.heal();
  expect(changesWithin(6000)).toEqual(namesOf([...five, newcomer]));
});

test('a host that reaches none of its seeds is cut off, and one that has none is not', () => {
  const cluster = new SimulatedCluster();
  const first = cluster.addAgent({ name: 'first', ...GOSSIP_ONLY });
  const second = cluster.join('second', first, GOSSIP_ONLY);
  cluster.cut([first], [second]);
  cluster.pass(6000);
  expect(first.node.side).toBe('majority');
  expect(second.node.side).toBe('minority');
});

test('nobody is cut off when two of the three voters die', () => {
  const { voters, changesWithin } = fleet();
  for (const voter of voters.slice(1)) voter.crash();
  expect(changesWithin(15_000)).toEqual([]);
});

test('nobody is cut off when the voters stop for good, one after another', () => {
  const { voters, changesWithin } = fleet();
  for (const voter of voters) {
    voter.command({ kind: 'stop' });
    expect(changesWithin(15_000)).toEqual([]);
  }
});

test('when the voters and one host lose the rest, neither side is cut off', () => {
  const { cluster, voters, hosts, changesWithin } = fleet();
  cluster.cut([...voters, hosts[0]!], hosts.slice(1));
  expect(changesWithin(15_000)).toEqual([]);
});

test('a voter that loses everybody never trusts its suspicions while its lease runs out', () => {
  const { cluster, voters, hosts } = fleet();
  const { node } = voters[0]!;
  cluster.cut(voters.slice(0, 1), [...voters.slice(1), ...hosts]);
  for (let ms = 0; ms < 6000; ms += POLL_MS) {
    cluster.pass(POLL_MS);
    if (voters[0]!.memberSummary().includes('suspect')) expect(node.side).not.toBe('majority');
  }
  expect(node.side).toBe('minority');
});

test("a host that can't hear the voters is not cut off", () => {
  const { cluster, voters, hosts, changesWithin } = fleet();
  cluster.cutOneWay(voters, [hosts[9]!]);
  expect(changesWithin(30_000)).toEqual([]);
});

test.for(['deaf', 'mute'])(
  'five hosts that are %s to the rest are cut off, and do not flap',
  (how) => {
    const { cluster, five, rest, changesWithin } = fleet();
    if (how === 'deaf') cluster.cutOneWay(rest, five);
    else cluster.cutOneWay(five, rest);
    expect(changesWithin(40_000)).toEqual(namesOf(five));
  },
);

// `members --write` drops a silent host only while its agent is sure to be in the majority.
test('while a cut flaps every 6 s, the minority trusts none of its suspicions', () => {
  const { cluster, five, rest } = fleet();
  for (let ms = 0; ms < 48_000; ms += POLL_MS) {
    if (ms % 12_000 === 0) cluster.cut(five, rest);
    if (ms % 12_000 === 6000) cluster.heal();
    cluster.pass(POLL_MS);
    for (const host of five.filter(({ node }) => node.side === 'majority')) {
      expect(host.memberSummary()).not.toContain('suspect');
    }
  }
});

test('nobody is cut off when 17 of 23 are killed, one every 20 s', () => {
  const { hosts, changesWithin } = fleet();
  for (const host of hosts.slice(3)) {
    host.crash();
    expect(changesWithin(20_000)).toEqual([]);
  }
});

test('when 14 of 23 die at once, the survivors go by the voters, and trust their lists', () => {
  const { hosts, changesWithin } = fleet();
  for (const host of hosts.slice(6)) host.crash();
  expect(changesWithin(20_000)).toEqual([]);
  for (const { node } of hosts.slice(0, 6)) expect(node.side).toBe('majority');
  expect(changesWithin(70_000)).toEqual([]);
});

test('when 14 of 20 die at once and there are no voters, every survivor is cut off', () => {
  const { hosts, changesWithin } = fleet(0);
  for (const host of hosts.slice(6)) host.crash();
  expect(changesWithin(70_000)).toEqual(namesOf(hosts.slice(0, 6)));
});

test('five hosts that only have one of the three voters on their side are cut off', () => {
  const { cluster, voters, five, rest, changesWithin } = fleet();
  const minority = [voters[0]!, ...five];
  cluster.cut(minority, rest.slice(1));
  expect(changesWithin(15_000)).toEqual(namesOf(minority));
});

test('a host that starts beside one voter is cut off, although a delay keeps that voter unfenced', () => {
  const { cluster, voters, five, rest, changesWithin } = fleet();
  voters[0]!.command({ kind: 'failover-delay', ms: 120_000, forMs: null });
  cluster.pass(3000);
  cluster.cut([voters[0]!, ...five], rest.slice(1));
  changesWithin(15_000);
  expect(voters[0]!.node.state).toBe('quorate');
  const newcomer = cluster.join('new', five[0]!, GOSSIP_ONLY);
  cluster.cut([newcomer], rest.slice(1));
  expect(changesWithin(15_000)).toEqual(['new']);
});

// Prometheus gets no targets while this is set.
describe('the wait for the member list', () => {
  test('lasts while a restarted voter reaches nobody, and ends when it has the tags again', () => {
    const { cluster, all, seeds } = atRest(3);
    all[0].command({ kind: 'set-values', changes: { 'tag/metrics': '9100' } });
    all[2].crash();
    const restarted = cluster.restart(all[2], { seeds });
    cluster.isolate(restarted);
    for (let ms = 0; ms < 60_000; ms += 100) {
      cluster.pass(100);
      expect(restarted.node.awaitsList).toBe(true);
    }

    cluster.heal();
    for (let ms = 0; ms < 15_000 && restarted.node.awaitsList; ms += 10) cluster.pass(10);
    expect(restarted.node.awaitsList).toBe(false);
    expect(restarted.view('n1')?.tags).toEqual({ metrics: '9100' });
  });

  test('does not begin again when a running host is cut off', () => {
    const { cluster, all } = atRest(3);
    cluster.isolate(all[2]);
    cluster.pass(20_000);
    expect(all[2].node.side).toBe('minority');
    expect(all[2].node.awaitsList).toBe(false);
  });

  test.each([0, 1])('ends for an only voter that restarts while its %i peers are down', (count) => {
    const { cluster, all, seeds } = atRest(1);
    if (count > 0) cluster.addAgent({ name: 'm1', cluster: null, seeds, hasVoterRole: false });
    cluster.pass(10_000);
    for (const agent of cluster.agents) agent.crash();
    const restarted = cluster.restart(all[0]);
    cluster.pass(20_000);
    expect(restarted.node.awaitsList).toBe(false);
  });
});
