// A `SimulatedCluster` whose agents encrypt their packets as in production, at first with one
// shared key. It captures the packets both before and after encryption, and lets a test play an
// attacker who replays or forges them.

import { randomBytes } from 'node:crypto';
import { Key, Keyring, PacketCipher } from '../../../src/network/encryption/index.ts';
import {
  EncryptedTransport,
  type Receiver,
  type Transport,
} from '../../../src/network/transport/index.ts';
import { type Address, address } from '../../../src/quorum/index.ts';
import { wrapTransport } from '../../support/fakes/memory-network.ts';
import { type Agents, type SimulatedAgent, SimulatedCluster, seedAddresses } from './cluster.ts';
import { passWithRestarts } from './holders.ts';

const KEY = Key.generate();
const KEYRING = Keyring.of(KEY, 0);
const UNKNOWN_SENDER = address('10.9.9.9:7946');

export interface Packet {
  /** How the packet travels: as a UDP datagram, or over TCP (`question`). */
  readonly use: 'datagram' | 'question';
  readonly bytes: Uint8Array;
  readonly from?: Address;
}

export class EncryptedCluster extends SimulatedCluster {
  /** The packets sent while `isCapturing` was set, before encryption. This includes TCP answers. */
  readonly plain: Packet[] = [];
  /** The datagrams and TCP requests sent while `isCapturing` was set, after encryption. */
  readonly encrypted: Packet[] = [];
  /** How many packets failed to decrypt or were rejected as replays. */
  refusedCount = 0;
  /** How many packets were decrypted and passed on to an agent. */
  decryptedCount = 0;
  /** Each address's receiver for encrypted packets, and the cipher that decrypts them. */
  readonly #endpoints = new Map<
    Address,
    { readonly receiver: Receiver; readonly cipher: PacketCipher }
  >();
  /** The cipher of an imaginary host that has the key, for `deliverEncrypted`. */
  readonly #insiderCipher = this.#newCipher();
  /** The keys of the addresses that no longer use the shared `KEYRING`. */
  readonly #keyrings = new Map<Address, Keyring>();

  /**
   * Switches these agents to a new key, and has `agents[0]` ask its cluster to use that key. The
   * agents still accept the original shared key.
   */
  rotateKey(agents: readonly SimulatedAgent[]): void {
    const key = Key.generate();
    const keyring = new Keyring([...Keyring.of(key, 0).all, ...KEYRING.all]);
    for (const { address } of agents) this.#keyrings.set(address, keyring);
    agents[0]!.command({ kind: 'use-key', keyId: key.id });
  }

  /**
   * Gives these agents a new key in place of their old keys, and returns the new key's id. No other
   * host has that key.
   */
  replaceKey(agents: readonly SimulatedAgent[]): number {
    const key = Key.generate();
    for (const { address } of agents) this.#keyrings.set(address, Keyring.of(key, 0));
    return key.id;
  }

  /** Puts encryption between an agent and its socket, and captures packets on both sides of it. */
  protected override wrapSocket(ownAddress: Address, inner: Transport): Transport {
    const cipher = this.#newCipher();
    const capturingSocket = this.#withCapture(inner, ownAddress, this.encrypted, (receiver) => {
      this.#endpoints.set(ownAddress, { receiver, cipher });
      return receiver;
    });
    const encryptingSocket = new EncryptedTransport(capturingSocket, {
      cipher,
      keyring: () => this.#keyrings.get(ownAddress) ?? KEYRING,
      nowMs: () => this.scheduler.nowMs,
      onUnopened: () => {
        this.refusedCount += 1;
      },
      onRefusal: () => {},
    });
    return this.#withCapture(encryptingSocket, ownAddress, this.plain, (receiver) => ({
      datagram: (from, bytes) => {
        this.decryptedCount += 1;
        receiver.datagram(from, bytes);
      },
      request: (from, bytes, answer) => {
        this.decryptedCount += 1;
        receiver.request(from, bytes, (response) => {
          this.#capture(this.plain, { use: 'question', bytes: response, from: ownAddress });
          answer(response);
        });
      },
    }));
  }

  /**
   * Returns a wrapper of `inner` that captures outgoing packets in `packets`. `wrapReceiver` can
   * intercept incoming packets.
   */
  #withCapture(
    inner: Transport,
    from: Address,
    packets: Packet[],
    wrapReceiver: (receiver: Receiver) => Receiver,
  ): Transport {
    return wrapTransport(inner, {
      send: (to, bytes) => {
        this.#capture(packets, { use: 'datagram', bytes, from });
        inner.send(to, bytes);
      },
      exchange: (to, bytes, timeoutMs, done) => {
        this.#capture(packets, { use: 'question', bytes, from });
        inner.exchange(to, bytes, timeoutMs, done);
      },
      listen: (receiver) => inner.listen(wrapReceiver(receiver)),
    });
  }

  /**
   * Hands raw bytes to an agent's encryption layer, bypassing the network. The default sender is an
   * address that belongs to no agent.
   */
  deliver(
    { address }: SimulatedAgent,
    { use, bytes, from = UNKNOWN_SENDER }: Packet,
    onAnswer: (answer: Uint8Array) => void = () => {},
  ): void {
    const { receiver } = this.#endpoints.get(address)!;
    if (use === 'datagram') receiver.datagram(from, bytes);
    else receiver.request(from, bytes, onAnswer);
  }

  /** Encrypts a packet with the original shared key, as a member would, and delivers it. */
  deliverEncrypted(to: SimulatedAgent, { use, bytes }: Packet): void {
    const { replayWindow } = this.#endpoints.get(to.address)!.cipher;
    this.deliver(to, {
      use,
      bytes: this.#insiderCipher.encrypt(bytes, KEY, { kind: use, replayWindow }),
    });
  }

  #newCipher(): PacketCipher {
    return new PacketCipher({
      wallClockMs: () => Date.UTC(2026, 8, 21) + this.scheduler.nowMs,
      drawReplayWindowId: () => randomBytes(8),
    });
  }

  #capture(packets: Packet[], packet: Packet): void {
    if (this.isCapturing) packets.push({ ...packet, bytes: Uint8Array.from(packet.bytes) });
  }
}

/**
 * Has three new hosts create a cluster, and then starts two more hosts, which join once the test
 * lets time pass. All packets are captured.
 */
export function recordedBootstrap(hasVoterRole: (ordinal: number) => boolean = () => true) {
  const cluster = new EncryptedCluster();
  cluster.isCapturing = true;
  const seeds = seedAddresses(3);
  const start = (ordinal: number): SimulatedAgent =>
    cluster.addAgent({
      name: `n${ordinal}`,
      cluster: null,
      seeds,
      hasVoterRole: hasVoterRole(ordinal),
    });
  const founders = [1, 2, 3].map(start);
  passWithRestarts(cluster, founders, 40_000, { seeds });
  return { cluster, all: [...founders, ...[4, 5].map(start)] as Agents, seeds };
}
