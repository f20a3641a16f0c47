// A small simulated cluster whose agents share one key. It captures their packets both before and
// after encryption.

import { randomBytes } from 'node:crypto';
import { Key, Keyring, PacketCipher } from '../../../src/network/encryption/index.ts';
import {
  EncryptedTransport,
  type Receiver,
  type Transport,
} from '../../../src/network/transport/index.ts';
import { type Address, address } from '../../../src/quorum/index.ts';
import { wrapped } from '../../support/fakes/memory-network.ts';
import { type Agents, type SimulatedAgent, SimulatedCluster, seedsOf } from './cluster.ts';
import { playOn } from './holders.ts';

const KEY = Key.generate();
const KEYRING = Keyring.of(KEY, 0);
const UNKNOWN_SENDER = address('10.9.9.9:7946');

export interface Packet {
  readonly use: 'datagram' | 'question';
  readonly bytes: Uint8Array;
  readonly from?: Address;
}

export class EncryptedCluster extends SimulatedCluster {
  readonly plain: Packet[] = [];
  readonly encrypted: Packet[] = [];
  /** How many packets failed to decrypt, and how many were passed on to an agent. */
  refusedCount = 0;
  openedCount = 0;
  readonly #endpoints = new Map<
    Address,
    { readonly receiver: Receiver; readonly cipher: PacketCipher }
  >();
  readonly #insider = this.#newCipher();
  readonly #keyrings = new Map<Address, Keyring>();

  /** Switches these agents to a new key. They still accept the old one. */
  rotateKey(agents: readonly SimulatedAgent[]): void {
    const key = Key.generate();
    const keyring = new Keyring([...Keyring.of(key, 0).all, ...KEYRING.all]);
    for (const { address } of agents) this.#keyrings.set(address, keyring);
    agents[0]!.command({ kind: 'use-key', keyId: key.id });
  }

  /** Gives these agents' addresses a key that no other host has, and returns its id. */
  replaceKey(agents: readonly SimulatedAgent[]): number {
    const key = Key.generate();
    for (const { address } of agents) this.#keyrings.set(address, Keyring.of(key, 0));
    return key.id;
  }

  protected override wrapSocket(at: Address, inner: Transport): Transport {
    const cipher = this.#newCipher();
    const tapped = this.#recording(inner, at, this.encrypted, (receiver) => {
      this.#endpoints.set(at, { receiver, cipher });
      return receiver;
    });
    const outer = new EncryptedTransport(tapped, {
      cipher,
      keyring: () => this.#keyrings.get(at) ?? KEYRING,
      nowMs: () => this.scheduler.nowMs,
      onUnopened: () => {
        this.refusedCount += 1;
      },
      onRefusal: () => {},
    });
    return this.#recording(outer, at, this.plain, (receiver) => ({
      datagram: (from, bytes) => {
        this.openedCount += 1;
        receiver.datagram(from, bytes);
      },
      request: (from, bytes, answer) => {
        this.openedCount += 1;
        receiver.request(from, bytes, (response) => {
          this.#write(this.plain, { use: 'question', bytes: response, from: at });
          answer(response);
        });
      },
    }));
  }

  /** Captures what `inner` sends. `wrapReceiver` can intercept what it receives. */
  #recording(
    inner: Transport,
    from: Address,
    tape: Packet[],
    wrapReceiver: (receiver: Receiver) => Receiver,
  ): Transport {
    return wrapped(inner, {
      send: (to, bytes) => {
        this.#write(tape, { use: 'datagram', bytes, from });
        inner.send(to, bytes);
      },
      exchange: (to, bytes, timeoutMs, done) => {
        this.#write(tape, { use: 'question', bytes, from });
        inner.exchange(to, bytes, timeoutMs, done);
      },
      listen: (receiver) => inner.listen(wrapReceiver(receiver)),
    });
  }

  /** Delivers a packet unchanged. By default, it comes from a host without the key. */
  deliver(
    { address }: SimulatedAgent,
    { use, bytes, from = UNKNOWN_SENDER }: Packet,
    answered: (answer: Uint8Array) => void = () => {},
  ): void {
    const { receiver } = this.#endpoints.get(address)!;
    if (use === 'datagram') receiver.datagram(from, bytes);
    else receiver.request(from, bytes, answered);
  }

  /** Delivers a packet as a host that has the key would encrypt it. */
  deliverEncrypted(to: SimulatedAgent, { use, bytes }: Packet): void {
    const { replayWindow } = this.#endpoints.get(to.address)!.cipher;
    this.deliver(to, {
      use,
      bytes: this.#insider.encrypt(bytes, KEY, { kind: use, replayWindow }),
    });
  }

  #newCipher(): PacketCipher {
    return new PacketCipher({
      wallClockMs: () => Date.UTC(2026, 8, 21) + this.scheduler.nowMs,
      drawReplayWindowId: () => randomBytes(8),
    });
  }

  #write(all: Packet[], packet: Packet): void {
    if (this.isCapturing) all.push({ ...packet, bytes: Uint8Array.from(packet.bytes) });
  }
}

/** Five hosts, captured from their first start. Three bootstrap the cluster and two join. */
export function recordedBootstrap(hasVoterRole: (ordinal: number) => boolean = () => true) {
  const cluster = new EncryptedCluster();
  cluster.isCapturing = true;
  const seeds = seedsOf(3);
  const start = (i: number): SimulatedAgent =>
    cluster.addAgent({ name: `n${i}`, cluster: null, seeds, hasVoterRole: hasVoterRole(i) });
  const founders = [1, 2, 3].map(start);
  playOn(cluster, founders, 40_000, { seeds });
  return { cluster, all: [...founders, ...[4, 5].map(start)] as Agents, seeds };
}
