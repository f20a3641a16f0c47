// How the agent detects firewalls that block only UDP or only TCP. The connections are simulated.

import { expect, test } from 'vitest';
import type { ConnectionTestJson, DirectionJson } from '../../../src/monitor/monitor-types.ts';
import { ConnectionProblems } from '../../../src/monitor/problems/connection-problems.ts';
import { address } from '../../../src/quorum/index.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';
import { NO_DIAGNOSIS } from '../../support/fakes/fake-view.ts';

const OPEN: DirectionJson = { tcpMs: 1, problem: null, small: 3, large: 3 };
const NO_UDP: DirectionJson = { ...OPEN, small: 0, large: 0 };
const NO_TCP: DirectionJson = { tcpMs: null, problem: 'no answer', small: null, large: null };

class Host {
  readonly peers = new FakePeers('n1', 'n2', 'n3');
  readonly tested: string[] = [];
  readonly unanswered = new Set<string>();
  readonly paths = new Map<string, ConnectionTestJson>();
  misaddressed = NO_DIAGNOSIS.misaddressed;
  readonly #connections = new ConnectionProblems({
    after: this.peers.time.after,
    clock: this.peers.time,
    unanswered: () => this.unanswered,
    view: () =>
      this.peers.viewOf('n1', {
        diagnosis: () => ({ ...NO_DIAGNOSIS, seeds: ['n4.lan'], misaddressed: this.misaddressed }),
      }),
    connectionTests: {
      testConnection: async (name) => {
        this.tested.push(name);
        return this.paths.get(name) ?? { address: '10.0.0.2:7946', there: OPEN, back: OPEN };
      },
    },
  });

  constructor() {
    for (const name of ['n2', 'n3']) this.peers.fields(name, { isVoter: true });
    this.#connections.start();
  }

  /** Lets `count` test intervals pass, and returns the problems. */
  async after(count: number): Promise<string[]> {
    for (let i = 0; i < count; i++) {
      this.peers.time.pass(10_000);
      await new Promise(setImmediate);
    }
    return this.#connections.problems().map(({ code, message }) => `${code} ${message}`);
  }
}

test('connections are not tested while all packets arrive', async () => {
  const host = new Host();
  expect(await host.after(100)).toEqual([]);
  expect(host.tested).toEqual([]);
});

test.each([
  [
    'inbound UDP',
    { there: OPEN, back: NO_UDP },
    ['udp-blocked n2→n1: UDP is blocked, although TCP works'],
  ],
  [
    'outbound UDP',
    { there: NO_UDP, back: OPEN },
    ['udp-blocked n1→n2: UDP is blocked, although TCP works'],
  ],
  [
    'inbound TCP',
    { there: OPEN, back: NO_TCP },
    ['tcp-blocked n2→n1: TCP is blocked, although UDP works'],
  ],
  [
    'everything',
    { there: NO_TCP, back: null },
    ['connection-broken n1–n2: neither UDP nor TCP works, although other hosts reach both'],
  ],
  ['nothing: some packets were late', { there: OPEN, back: OPEN }, []],
])(
  'a firewall that blocks %s is reported until packets arrive again',
  async (_blocked, path, problems) => {
    const host = new Host();
    host.paths.set('n2', { address: '10.0.0.2:7946', ...path });
    host.peers.fields('n2', { isHeardDirectly: false });
    expect(await host.after(1)).toEqual(problems);
    host.peers.fields('n2', { isHeardDirectly: true });
    expect(await host.after(0)).toEqual([]);
  },
);

test('a host that nobody can reach is down, which is not a connection problem', async () => {
  const host = new Host();
  host.paths.set('n2', { address: '10.0.0.2:7946', there: NO_TCP, back: null });
  host.peers.fields('n2', { isHeardDirectly: false, state: 'suspect' });
  expect(await host.after(1)).toEqual([]);
  // The voters can't declare it failed, because one of their disks hangs.
  host.peers.fields('n2', { state: 'alive', ageMs: 12_000 });
  expect(await host.after(1)).toEqual([]);
});

test('a member that sends heartbeats, but does not answer over TCP, is reported until it does', async () => {
  const host = new Host();
  host.paths.set('n2', { address: '10.0.0.2:7946', there: NO_TCP, back: null });
  host.unanswered.add('n2');
  expect(await host.after(1)).toEqual(['tcp-blocked n1→n2: TCP is blocked, although UDP works']);
  host.paths.delete('n2');
  expect(await host.after(1)).toEqual([]);
});

test('a test that failed while a host was down does not blame a firewall when it returns', async () => {
  const host = new Host();
  host.paths.set('n2', { address: '10.0.0.2:7946', there: NO_TCP, back: null });
  host.unanswered.add('n2');
  host.peers.fields('n2', { isHeardDirectly: false, state: 'suspect' });
  await host.after(1);
  host.peers.fields('n2', { isHeardDirectly: true, state: 'alive' });
  expect(await host.after(0)).toEqual([]);
  expect(await host.after(1)).toEqual(['tcp-blocked n1→n2: TCP is blocked, although UDP works']);
});

test('silent members are tested one at a time', async () => {
  const host = new Host();
  for (const name of ['n2', 'n3']) host.peers.fields(name, { isHeardDirectly: false });
  await host.after(5);
  expect(host.tested).toEqual(['n2', 'n3', 'n2', 'n3', 'n2']);
  host.peers.fields('n2', { state: 'left' });
  await host.after(2);
  expect(host.tested.slice(5)).toEqual(['n3', 'n3']);
});

test('an agent that knows no members tests its seeds', async () => {
  const host = new Host();
  host.peers.members = host.peers.members.slice(0, 1);
  host.paths.set('n4.lan', { address: '10.0.0.4:7946', there: OPEN, back: NO_UDP });
  expect(await host.after(1)).toEqual([
    'udp-blocked n4.lan→n1: UDP is blocked, although TCP works',
  ]);
});

test.each([
  ['n1', 0],
  ['n2', 0],
  ['n3', 1],
])(
  'if the address of %s is wrong, %i firewalls are blamed between n1 and n2',
  async (name, count) => {
    const host = new Host();
    host.misaddressed = [{ name, address: address('172.17.0.2:7946'), source: '10.0.0.2:7946' }];
    host.paths.set('n2', { address: '10.0.0.2:7946', there: NO_UDP, back: OPEN });
    host.peers.fields('n2', { isHeardDirectly: false });
    expect(await host.after(1)).toHaveLength(count);
  },
);
