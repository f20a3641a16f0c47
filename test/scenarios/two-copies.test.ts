// Two processes with the id of one voter, each of which reaches another one of the other voters first (R6). Both voted, so two hosts held one lock for
// ever.

import { expect, test } from 'vitest';
import type { Address } from '../../src/core/index.ts';
import { holds, request } from '../support/holders.ts';
import { type SimulatedAgent, SimulatedCluster } from '../support/simulated-cluster.ts';

/** Packets between two groups of hosts are late, also over TCP. Nothing is lost. */
class Late {
  /** How late a packet is. 0: not at all. */
  by: (from: Address, to: Address) => number = () => 0;

  constructor({ network, scheduler }: SimulatedCluster) {
    const [send, exchange] = [network.send.bind(network), network.exchange.bind(network)];
    network.send = (from, to, bytes) => {
      const ms = this.by(from, to);
      const kept = new Uint8Array(bytes);
      if (ms <= 0) send(from, to, bytes);
      else scheduler.schedule(ms, () => send(from, to, kept));
    };
    network.exchange = (from, to, bytes, timeoutMs, done) => {
      const ms = this.by(from, to);
      const kept = new Uint8Array(bytes);
      if (ms <= 0) exchange(from, to, bytes, timeoutMs, done);
      else scheduler.schedule(ms, () => exchange(from, to, kept, timeoutMs - ms, done));
    };
  }

  between(a: readonly { readonly address: Address }[], b: readonly { readonly address: Address }[], ms: number): void {
    const [left, right] = [a, b].map((group) => new Set(group.map(({ address }) => address))) as [Set<Address>, Set<Address>];
    this.by = (from, to) => ((left.has(from) && right.has(to)) || (right.has(from) && left.has(to)) ? ms : 0);
  }
}

const ELSEWHERE = '10.0.0.77:7946' as Address;

// `stopped`: the host was stopped cleanly, and is started again. `paused`: its virtual machine was paused, and resumes.
test.each([
  ['stopped', 300],
  ['paused', 1000],
] as const)(
  'a voter that was %s continues while a copy of its disk starts, and packets are late by %i ms: one of them votes',
  (how, lateMs) => {
    const cluster = new SimulatedCluster();
    const late = new Late(cluster);
    const all = cluster.addAgents(5, () => ({ maxVoters: 3 }));
    const [n1, n2, n3, n4, n5] = all as [SimulatedAgent, SimulatedAgent, SimulatedAgent, SimulatedAgent, SimulatedAgent];
    cluster.pass(20_000);
    if (how === 'stopped') n1.command({ kind: 'stop' });
    else n1.pause();
    cluster.pass(10_000);
    let mostHolders = 0;
    cluster.onInstant = () => {
      mostHolders = Math.max(mostHolders, cluster.agents.filter(holds('web')).length);
    };
    const seeds = all.map(({ address }) => address as string);
    late.between([n1, n3, n5], [{ address: ELSEWHERE }, n2, n4], lateMs);
    if (how === 'stopped') cluster.restart(n1, { seeds });
    else n1.resume();
    cluster.restart(n1, { seeds, address: ELSEWHERE });
    for (const host of [n4, n5]) request(host, 'web');
    cluster.pass(2 * lateMs);
    late.by = () => 0;
    cluster.pass(300_000);
    expect(mostHolders).toBe(1);
  },
);
