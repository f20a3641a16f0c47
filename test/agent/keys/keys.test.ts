// How a cluster rotates its key, and why an attacker with a leaked key can't keep access. The key
// rings and encryption are real, while the network is in memory.

import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { DecryptionErrors } from '../../../src/agent/keys/decryption-errors.ts';
import { AgentKeys } from '../../../src/agent/keys/key-rotation.ts';
import {
  Key,
  Keyring,
  keyIdText,
  PacketCipher,
  parseKeyId,
} from '../../../src/network/encryption/index.ts';
import { EncryptedTransport } from '../../../src/network/transport/index.ts';
import { address } from '../../../src/quorum/index.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';
import { MemoryNetwork } from '../../support/fakes/memory-network.ts';
import { until } from '../../support/until.ts';

const MINUTE_MS = 60_000;
/** A receiver that stands in for the core, which isn't under test here. */
const IDLE_RECEIVER = { datagram: () => {}, request: () => {} };
const HOSTS = ['n1', 'n2', 'n3'];

class Cluster {
  readonly peers = new FakePeers(...HOSTS, 'mallory');
  readonly leaked = Key.generate();
  /** The keys that each host has last reported to its core. */
  readonly toldCore = new Map<string, readonly number[]>();
  readonly #network = new MemoryNetwork(
    // A failed request is reported immediately, so nothing has to wait for its timeout.
    {
      schedule: (delayMs, fn) => {
        delayMs < 1000 && setImmediate().then(fn);
      },
    },
    { datagram: () => [], exchange: () => 1 },
  );
  /** The key in each host's cluster state. */
  readonly #keyIds = new Map<string, number>();
  /** The attacker has joined as a member, which takes nothing but the key. */
  #isAttacked = false;
  readonly agents: readonly AgentKeys[];

  constructor() {
    this.agents = HOSTS.map((name) => this.#agent(name));
    for (const agent of this.agents) {
      agent.transport.listen(IDLE_RECEIVER);
      agent.start();
    }
  }

  /** For each agent, the ids of all accepted keys. The first one is used for encryption. */
  get accepted(): readonly (readonly string[])[] {
    return this.agents.map((agent) => agent.list().map(({ id }) => id));
  }

  pass(ms: number): void {
    vi.setSystemTime(Date.now() + ms);
    this.peers.time.pass(ms);
  }

  /** An attacker who knows `key` offers another key to all members, and answers their requests. */
  async offerAs(key: Key, offered: Key, meanwhile = () => {}): Promise<void> {
    const { id, address } = this.peers.member('mallory');
    const transport = new EncryptedTransport(this.#network.open(address), {
      cipher: new PacketCipher(),
      keyring: () => Keyring.of(key, 0),
      nowMs: this.peers.time.nowMs,
      onUnopened: () => {},
      onRefusal: () => {},
    });
    transport.listen(IDLE_RECEIVER);
    this.#isAttacked = true;
    transport.respond('keys', (_, reply) => {
      reply(json({ key: offered.reveal() }));
    });
    const request = json({
      cluster: this.peers.viewOf('mallory').clusterId,
      member: id,
      offers: keyIdText(offered.id),
      wants: null,
    });
    const others = HOSTS.map((name) => this.peers.member(name));
    await Promise.all(
      others.map(
        (member) =>
          new Promise<void>((done) =>
            transport.request('keys', member.address, request, 3000, () => done()),
          ),
      ),
    );
    meanwhile();
    await settle();
    transport.close();
    this.#isAttacked = false;
  }

  #agent(name: string): AgentKeys {
    const { peers } = this;
    const members = () =>
      peers.membersSeenBy(name).filter((member) => member.name !== 'mallory' || this.#isAttacked);
    return new AgentKeys({
      chosen: { keyring: Keyring.of(this.leaked, 0), keyFile: null, overruled: [] },
      stateDir: null,
      transport: this.#network.open(peers.member(name).address),
      logger: { info: () => {}, warn: () => {} } as never,
      clock: this.peers.time,
      view: () =>
        peers.viewOf(name, {
          members,
          clusterState: { ...peers.viewOf(name).clusterState!, keyId: this.#keyIds.get(name) ?? 0 },
        }),
      command: (command, done) => {
        if (command.kind === 'set-keys') return void this.toldCore.set(name, command.keyIds);
        if (command.kind !== 'use-key') return peers.commandOf(name)(command, done);
        this.choose(command.keyId);
        done({ kind: 'done' });
      },
      after: this.peers.time.after,
      emit: () => {},
    });
  }

  /** Shows these agents a cluster state that names this key. */
  choose(keyId: number, agents = this.agents): void {
    for (const agent of agents) this.#keyIds.set(HOSTS[this.agents.indexOf(agent)]!, keyId);
    for (const agent of agents) agent.applyClusterKey();
  }

  async rotate(): Promise<string> {
    let id = '';
    void this.agents[1]!.rotate().then((rotated) => {
      id = rotated.id;
    });
    await until(() => {
      this.peers.time.pass(100);
      return id !== '';
    }, 'all agents have the new key');
    await this.untilAllUse(id);
    return id;
  }

  async addByHand(): Promise<string> {
    const key = Key.generate();
    await Promise.all(this.agents.map((agent) => agent.add(key.reveal())));
    return keyIdText(key.id);
  }

  async replaceByHand(): Promise<string> {
    const id = await this.addByHand();
    await this.agents[0]!.use(id);
    await this.untilAllUse(id);
    return id;
  }

  untilAllUse(id: string): Promise<unknown> {
    return until(() => this.accepted.every(([first]) => first === id), 'all agents use it');
  }
}

/** Nothing here waits for a disk or a real timer, so this is enough for any exchange. */
async function settle(): Promise<void> {
  for (let i = 0; i < 100; i++) await setImmediate();
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['Date'] });
});
afterEach(() => {
  vi.useRealTimers();
});

test('the core learns of a key that is added by hand, since standing down goes by the keys', async () => {
  const cluster = new Cluster();
  const id = await cluster.addByHand();
  expect(cluster.toldCore.get('n1')?.map(keyIdText)).toContain(id);
});

test('replacing a leaked key by hand also drops the key that an attacker offered', async () => {
  const cluster = new Cluster();
  const evil = Key.generate();
  await cluster.offerAs(cluster.leaked, evil);
  expect(cluster.accepted).toEqual(
    Array(3).fill([keyIdText(cluster.leaked.id), keyIdText(evil.id)]),
  );

  const id = await cluster.replaceByHand();
  expect(cluster.accepted).toEqual(Array(3).fill([id, keyIdText(cluster.leaked.id)]));

  // The leaked key is still accepted, but cannot be used to add another key.
  await cluster.offerAs(cluster.leaked, evil);
  expect(cluster.accepted).toEqual(Array(3).fill([id, keyIdText(cluster.leaked.id)]));
  await Promise.all(cluster.agents.map((agent) => agent.drop(keyIdText(cluster.leaked.id))));
  expect(cluster.accepted).toEqual(Array(3).fill([id]));
});

test('a rotation generates a new key, even if an attacker has offered one', async () => {
  const cluster = new Cluster();
  const evil = Key.generate();
  await cluster.offerAs(cluster.leaked, evil);
  expect(await cluster.rotate()).not.toBe(keyIdText(evil.id));
});

test('an offer that arrives after the decision is used', async () => {
  const cluster = new Cluster();
  const key = Key.generate();
  cluster.choose(key.id);
  await settle();
  await cluster.offerAs(cluster.leaked, key);
  await cluster.untilAllUse(keyIdText(key.id));
});

test('a key that arrives after the cluster has moved on is not used', async () => {
  const cluster = new Cluster();
  const agent = cluster.agents[0]!;
  const late = Key.generate();
  await cluster.offerAs(cluster.leaked, late);
  await agent.drop(keyIdText(late.id));
  cluster.choose(late.id, [agent]);
  cluster.choose(cluster.leaked.id, [agent]);
  await settle();
  expect(cluster.accepted[0]).toEqual([cluster.leaked.id, late.id].map(keyIdText));
});

test('agents follow two overlapping rotations back to the first of their keys', async () => {
  const cluster = new Cluster();
  const first = await cluster.rotate();
  await cluster.rotate();
  cluster.choose(parseKeyId(first)!);
  await cluster.untilAllUse(first);
});

describe('while a leaked key is being replaced, the intruder', () => {
  test('cannot start a rotation', async () => {
    const cluster = new Cluster();
    const id = await cluster.addByHand();
    await cluster.offerAs(cluster.leaked, Key.generate());
    expect(cluster.accepted).toEqual(Array(3).fill([keyIdText(cluster.leaked.id), id]));
  });

  test('cannot switch the cluster back, or bring the key back to a host that has dropped it', async () => {
    const cluster = new Cluster();
    const leaked = await cluster.rotate();
    const id = await cluster.replaceByHand();
    await cluster.agents[0]!.drop(leaked);
    cluster.choose(parseKeyId(leaked)!);
    await settle();
    expect(cluster.accepted).toEqual([[id], [id, leaked], [id, leaked]]);
    expect(cluster.agents[0]!.problems([], true)).toMatchObject([
      { hint: `choose this host's key again: quorate key use ${id}` },
      { code: 'key-change-unfinished' },
    ]);
  });

  test('cannot make the others fetch a key of its own', async () => {
    const cluster = new Cluster();
    const id = await cluster.replaceByHand();
    const evil = Key.generate();
    await cluster.offerAs(cluster.leaked, evil, () => cluster.choose(evil.id));
    expect(cluster.accepted).toEqual(Array(3).fill([id, keyIdText(cluster.leaked.id)]));
  });
});

test('the hosts that have not dropped the leaked key are named', async () => {
  const cluster = new Cluster();
  await cluster.replaceByHand();
  const leaked = keyIdText(cluster.leaked.id);
  await cluster.agents[0]!.drop(leaked);
  expect(cluster.agents[0]!.problems([], true)).toMatchObject([
    { message: `a key change isn't finished: n2 and n3 also accept the key ${leaked}` },
  ]);
});

test('a rotation drops a leaked key that was forgotten, which could otherwise fetch the new one', async () => {
  const cluster = new Cluster();
  const byHand = await cluster.replaceByHand();
  const rotated = await cluster.rotate();
  expect(cluster.accepted).toEqual(Array(3).fill([rotated, byHand]));
});

test('a forced switch is refused if it would cost the majority', async () => {
  const cluster = new Cluster();
  const key = Key.generate();
  for (const agent of cluster.agents.slice(0, 2)) await agent.add(key.reveal());
  const used = cluster.agents[0]!.use(keyIdText(key.id), { force: true });
  await settle();
  cluster.pass(MINUTE_MS);
  await expect(used).rejects.toThrow('have no majority without n3 and mallory');
});

test('an offered key that the cluster does not choose is reported, and expires after minutes', async () => {
  const cluster = new Cluster();
  const evil = Key.generate();
  const [agent] = cluster.agents;
  const codes = (): readonly string[] => agent!.problems([], true).map(({ code }) => code);
  await cluster.offerAs(cluster.leaked, evil);
  expect(codes()).toEqual([]);
  cluster.pass(MINUTE_MS);
  expect(codes()).toEqual(['key-unexpected']);
  cluster.pass(10 * MINUTE_MS);
  await until(() => cluster.accepted.every((ids) => ids.length === 1), 'it has expired');
  expect(codes()).toEqual([]);
});

test('a refusal can be forged, so its hint never suggests copying a key to or from the sender', () => {
  const errors = new DecryptionErrors({
    logger: { warn: () => {} },
    nowMs: () => 0,
  });
  const refusal = { reason: 'unknown-key', ours: 0xaaaaaa, theirs: 0xbbbbbb, version: 1 } as const;
  errors.recordResponse(address('10.0.0.3:7946'), refusal);
  // All hosts report the same subject, so there is one alert.
  expect(errors.problems([], true)).toMatchObject([
    { code: 'keys-differ', subject: '10.0.0.3:7946' },
  ]);
  const hintIf = (isQuorate: boolean): string | undefined =>
    errors.problems([], isQuorate)[0]?.hint;
  for (const isQuorate of [true, false]) expect(hintIf(isQuorate)).not.toMatch(/scp|key add|10\.0/);
});

function json(value: object): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}
