// Fakes a large fleet around a few real agents, because a thousand real ones don't fit on one
// machine. A *light peer* is a fake member that lives in this process, and only takes part in
// gossip. It has its own UDP socket, and uses the real wire format and encryption.
// src/membership/membership.ts explains the protocol.
//
// Light peers answer the agents, and announce their own changes. They never push or probe, and they
// don't pass on one agent's heartbeats to another. So an agent among them receives less traffic
// than in a real fleet, and gets less help with detecting dead members.
//
// In a *roll call* (roll-call.ts), however, the agent gets more help. Real members pool their
// knowledge of who is alive over several rounds, but a light peer knows the answer at once.

import { randomInt } from 'node:crypto';
import { SYSTEM_RANDOM } from '../../../src/agent/state/identity.ts';
import type { Incarnation } from '../../../src/base/pure/hash.ts';
import {
  type Address,
  address,
  formatAddress,
  nodeId,
  runNonce,
} from '../../../src/base/pure/ids.ts';
import { asMonotonic, LONG_AGO, type MonotonicMs } from '../../../src/base/pure/monotonic.ts';
import { VERSION } from '../../../src/base/version.ts';
import {
  type DigestItem,
  LIST_LIMITS,
  LocalMember,
  type MemberDelta,
  type ShortId,
  shortIdOf,
  tagKey,
} from '../../../src/membership/index.ts';
import { bucketOf, checksumOf } from '../../../src/membership/list/checksums.ts';
import { Key, Keyring, PacketCipher } from '../../../src/network/encryption/index.ts';
import { Counters } from '../../../src/network/transport/counters.ts';
import { EncryptedTransport, type Transport } from '../../../src/network/transport/index.ts';
import { UdpSocket } from '../../../src/network/transport/udp.ts';
import { decode, encode, PACKET_BYTES_MAX } from '../../../src/network/wire/index.ts';
import { type Envelope, FEATURE_LEVEL } from '../../../src/quorum/index.ts';
import { until } from '../until.ts';

/**
 * Once a peer has been silent for this long, the other peers report it as *doubted*, which asks the
 * agents to probe it. A real fleet would take about as long to doubt a member.
 */
const DOUBT_AFTER_MS = 3000;
const INTRODUCTION_TIMEOUT_MS = 60_000;
/**
 * How many times we send each announcement to an agent. In a real fleet, gossip would deliver about
 * this many copies.
 */
const ANNOUNCEMENT_COPIES = 3;

export interface LightPeerOptions {
  /** The peer's name. Default: `peer-INDEX`. */
  readonly name?: string;
  /** The IP address to listen on. Default: 127.0.0.1. */
  readonly ip?: string;
  /** The UDP port to listen on. Default: any free port. */
  readonly port?: number;
  readonly zone?: string;
  /** The peer's tags. They must fit in one datagram, because light peers don't speak TCP. */
  readonly tags?: Readonly<Record<string, string>>;
}

export interface LightPeersOptions {
  readonly count: number;
  /** The encryption key. Default: the built-in key of agents that only listen on loopback. */
  readonly key?: Key;
  readonly clusterName?: string;
  /** Returns the options for the peer with this index, counting from 0. */
  readonly peer?: (index: number) => LightPeerOptions;
}

/** A group of light peers. A peer's index is its position in the order of creation. */
export class LightPeers {
  readonly #peers: Peer[] = [];
  readonly #byIncarnation = new Map<string, Peer>();
  readonly #byShortId = new Map<ShortId, Peer>();
  /** When any of our peers last heard from each agent. */
  readonly #agentHeardAt = new Map<ShortId, MonotonicMs>();
  readonly #clusterName: string;
  readonly #keyring: Keyring;
  /** The addresses of the agents that have pushed to or probed one of our peers. */
  readonly #agentAddresses = new Set<string>();
  #ignoredAddresses: ReadonlySet<string> = new Set();

  private constructor(clusterName: string, key: Key) {
    this.#clusterName = clusterName;
    this.#keyring = Keyring.of(key, null);
  }

  static async start(options: LightPeersOptions): Promise<LightPeers> {
    const { count, key = Key.LOOPBACK, clusterName = 'default', peer } = options;
    const peers = new LightPeers(clusterName, key);
    try {
      for (let i = 0; i < count; i++) await peers.#add(peer?.(i) ?? {});
    } catch (error) {
      await peers.close();
      throw error;
    }
    return peers;
  }

  /** The peers' addresses. An agent can use any of them for `--join`. */
  get addresses(): Address[] {
    return this.#peers.map(({ self }) => self.info.address);
  }

  /**
   * Sends `hello` to the agents at these addresses until each has pushed to or probed a peer. The
   * agents then fetch the other peers on their own.
   */
  async introduceTo(agents: readonly string[]): Promise<void> {
    const peer = this.#peers.find(({ silentSince }) => silentSince === null)!;
    const greetStrangers = (): boolean => {
      const strangers = agents.filter((agent) => !this.#agentAddresses.has(agent));
      for (const agent of strangers) peer.sendHello(address(agent), this.#clusterName);
      return strangers.length === 0;
    };
    await until(greetStrangers, 'every agent has probed a light peer', INTRODUCTION_TIMEOUT_MS);
  }

  /** Adds a peer for each entry of `options`, and announces the new peers to the agents. */
  async join(options: readonly LightPeerOptions[]): Promise<void> {
    const joined: Peer[] = [];
    for (const peerOptions of options) joined.push(await this.#add(peerOptions));
    this.#announce(joined);
  }

  /** Sets a tag on the peers with these indexes, and announces the change to the agents. */
  setTag(indexes: readonly number[], name: string, value: string): void {
    const changed = indexes.map((index) => this.#peers[index]!);
    for (const { self } of changed) self.setValues({ [tagKey(name)]: value }, now());
    this.#announce(changed);
  }

  /** Makes the chosen peers appear dead: they stop answering, and their heartbeat counters stop. */
  silence(isChosen: (index: number) => boolean): void {
    for (const [i, peer] of this.#peers.entries()) if (isChosen(i)) peer.silentSince ??= now();
  }

  /**
   * Lets the chosen peers answer again. They come back as the same processes, as they would after a
   * partition rather than a restart.
   */
  revive(isChosen: (index: number) => boolean = () => true): void {
    for (const [i, peer] of this.#peers.entries()) if (isChosen(i)) peer.silentSince = null;
  }

  /**
   * Makes every peer drop packets from the agents at these addresses, as in a partition. Pass an
   * empty list to heal the partition.
   */
  ignore(agents: readonly string[]): void {
    this.#ignoredAddresses = new Set(agents);
  }

  async close(): Promise<void> {
    await Promise.all(this.#peers.map(({ socket }) => socket.close()));
  }

  async #add(options: LightPeerOptions): Promise<Peer> {
    const { name = `peer-${this.#peers.length}`, ip = '127.0.0.1', port = 0 } = options;
    const socket = new UdpSocket(ip, port, new Counters());
    await socket.bind();
    const self = newMember(name, formatAddress(ip, socket.port), options);
    const peer = new Peer(self, socket, this.#keyring, (from) => this.#ignoredAddresses.has(from));
    peer.listen((from, envelope) => this.#onMessage(peer, from, envelope));
    this.#peers.push(peer);
    this.#byIncarnation.set(mapKeyOf(self.incarnation), peer);
    this.#byShortId.set(shortIdOf(self), peer);
    return peer;
  }

  /**
   * Sends the state of the `changed` peers to every known agent, from randomly chosen live peers.
   */
  #announce(changed: readonly Peer[]): void {
    const deltas = changed.map((peer) => peer.delta());
    const senders = this.#peers.filter(({ silentSince }) => silentSince === null);
    for (const agent of this.#agentAddresses) {
      for (let i = 0; i < ANNOUNCEMENT_COPIES; i++) {
        senders[randomInt(senders.length)]!.sendDeltas(address(agent), deltas, true);
      }
    }
  }

  /** Replies to a message that an agent has sent to `peer`. Kinds not handled here are ignored. */
  #onMessage(peer: Peer, from: Address, { message, counter, sender }: Envelope): void {
    this.#agentHeardAt.set(shortIdOf({ incarnation: sender }), now());
    if (message.kind === 'who' || (message.kind === 'hello' && message.wantsAnswer)) {
      peer.sendHello(from, this.#clusterName);
    } else if (message.kind === 'push') {
      this.#agentAddresses.add(from);
      const peersToReport = [...new Set([peer, ...this.#peersNamedIn(message.entries)])];
      peer.send(from, {
        kind: 'answer',
        entries: peersToReport.slice(0, LIST_LIMITS.entriesMax).map((other) => other.entry()),
        echo: counter,
        liveCount:
          this.#peers.filter(({ isDoubted }) => !isDoubted).length + this.#agentAddresses.size - 1,
        fleetSize: 0,
        // Our checksum doesn't cover the agents, so it won't match that of an agent's list.
        checksum:
          message.checksum === null ? null : this.#checksums().reduce((a, b) => a ^ b) >>> 0,
      });
    } else if (message.kind === 'call') {
      const present = message.wanted.filter((id) => this.#isPresent(id, message.ageMs));
      peer.send(from, {
        kind: 'roll',
        isTakingPart: true,
        ageMs: message.ageMs,
        present,
        echo: counter,
      });
    } else if (message.kind === 'member-request') {
      peer.sendDeltas(
        from,
        this.#peersNamedIn(message.wanted).map((other) => other.delta()),
      );
    } else if (message.kind === 'compare') {
      const entries = this.#peersInDifferingBuckets(message.checksums).map((other) =>
        other.entry(),
      );
      while (entries.length > 0) {
        peer.send(from, { kind: 'news', entries: entries.splice(0, LIST_LIMITS.entriesMax) });
      }
    }
  }

  /**
   * Returns a checksum for each *bucket*, a group into which members are hashed (see
   * membership/list/checksums.ts). Doubted peers are left out.
   */
  #checksums(): Uint32Array {
    const sums = new Uint32Array(LIST_LIMITS.buckets);
    for (const { self, isDoubted } of this.#peers) {
      const { incarnation, values } = self;
      if (!isDoubted) sums[bucketOf(incarnation)]! ^= checksumOf(incarnation, values.version);
    }
    return sums;
  }

  /**
   * Returns the peers in the buckets whose checksums differ from the agent's (`theirs`). Like a
   * real agent, we start at a random bucket, and return only as many peers as fit in four messages.
   */
  #peersInDifferingBuckets(theirs: readonly number[]): Peer[] {
    const ours = this.#checksums();
    const firstBucket = randomInt(ours.length);
    const bucketOfPeer = ({ self }: Peer): number => bucketOf(self.incarnation);
    const rankOf = (peer: Peer): number => (firstBucket + bucketOfPeer(peer)) % ours.length;
    return this.#peers
      .filter((peer) => ours[bucketOfPeer(peer)] !== theirs[bucketOfPeer(peer)])
      .sort((a, b) => rankOf(a) - rankOf(b))
      .slice(0, 4 * LIST_LIMITS.entriesMax);
  }

  /**
   * Returns whether the member `id` is present in a roll call that began `ageMs` ago. A light peer
   * is present unless it's silent. An agent is present if we have heard from it since the roll call
   * began.
   */
  #isPresent(id: ShortId, ageMs: number): boolean {
    const peer = this.#byShortId.get(id);
    if (peer !== undefined) return peer.silentSince === null;
    return now() - (this.#agentHeardAt.get(id) ?? LONG_AGO) <= ageMs;
  }

  #peersNamedIn(entries: readonly { readonly incarnation: Incarnation }[]): Peer[] {
    return entries
      .map(({ incarnation }) => this.#byIncarnation.get(mapKeyOf(incarnation)))
      .filter((peer) => peer !== undefined);
  }
}

/** One light peer's identity and socket. `LightPeers` decides what it sends. */
class Peer {
  readonly self: LocalMember;
  readonly socket: UdpSocket;
  /** When this peer was silenced, or null while it answers. */
  silentSince: MonotonicMs | null = null;
  readonly #transport: EncryptedTransport;

  constructor(
    self: LocalMember,
    socket: UdpSocket,
    keyring: Keyring,
    isIgnored: (from: Address) => boolean,
  ) {
    this.self = self;
    this.socket = socket;
    const udpOnly: Transport = {
      send: (to, bytes) => socket.send(to, bytes),
      // The encrypted transport automatically answers a packet that might be a replay. A silenced
      // peer must not reply at all, so we drop incoming packets before that transport sees them.
      listen: (receiver) =>
        socket.listen((from, bytes) => {
          if (this.silentSince === null && !isIgnored(from)) receiver.datagram(from, bytes);
        }),
      exchange: () => {
        throw new Error("light peers don't speak TCP");
      },
      close: () => void socket.close(),
    };
    this.#transport = new EncryptedTransport(udpOnly, {
      cipher: new PacketCipher(),
      keyring: () => keyring,
      nowMs: now,
      onUnopened: () => {},
      onRefusal: () => {},
    });
  }

  get isDoubted(): boolean {
    return this.silentSince !== null && now() - this.silentSince > DOUBT_AFTER_MS;
  }

  /** Returns this peer's heartbeat entry. A silent peer's counter stays where it stopped. */
  entry(): DigestItem {
    const { incarnation, load, values } = this.self;
    const lastAliveAt = this.silentSince ?? now();
    const counter = this.self.counterAt(lastAliveAt);
    const ageMs = Math.round(now() - lastAliveAt);
    return {
      incarnation,
      counter,
      ageMs,
      load,
      version: values.version,
      isDoubted: this.isDoubted,
    };
  }

  /** Returns everything that an agent needs to list this peer, including its tags. */
  delta(): MemberDelta {
    const { id, info, clusterHash, values } = this.self;
    return {
      identity: { id, info },
      clusterHash,
      entry: this.entry(),
      delta: values.deltaSince(0, now()),
    };
  }

  listen(onMessage: (from: Address, envelope: Envelope) => void): void {
    this.#transport.listen({
      datagram: (from, bytes) => {
        for (const envelope of decode(bytes).envelopes) onMessage(from, envelope);
      },
      request: () => {},
    });
  }

  send(to: Address, message: Envelope['message']): void {
    this.#transport.send(to, this.#encode(message));
  }

  sendHello(to: Address, clusterName: string): void {
    const { id, nonce, info } = this.self;
    this.send(to, {
      kind: 'hello',
      wantsAnswer: false,
      clusterName,
      id,
      nonce,
      info,
      cluster: null,
      endedSession: 0,
    });
  }

  /** Sends the members' data. A list that doesn't fit in one datagram is split up. */
  sendDeltas(to: Address, members: readonly MemberDelta[], isNews = false): void {
    const packet = this.#encode({ kind: 'member-deltas', isNews, members });
    if (packet.length <= PACKET_BYTES_MAX) return this.#transport.send(to, packet);
    if (members.length === 1) {
      throw new Error(`${members[0]!.identity?.info.name} has too many tags`);
    }
    const half = Math.ceil(members.length / 2);
    this.sendDeltas(to, members.slice(0, half), isNews);
    this.sendDeltas(to, members.slice(half), isNews);
  }

  #encode(message: Envelope['message']): Uint8Array {
    const { clusterHash, incarnation: sender, load } = this.self;
    const counter = this.self.counterAt(now());
    return encode([{ clusterHash, sender, counter, load, stateVersion: 0, message }]);
  }
}

function newMember(
  name: string,
  peerAddress: Address,
  { zone = '', tags = {} }: LightPeerOptions,
): LocalMember {
  const meta = {
    version: 1,
    zone,
    software: VERSION,
    hasVoterRole: false,
    isWitness: false,
    isGossipOnly: true,
    featureLevel: FEATURE_LEVEL,
  };
  const { hex32 } = SYSTEM_RANDOM;
  const self = new LocalMember(
    nodeId(hex32()),
    runNonce(hex32()),
    { name, address: peerAddress, meta },
    now(),
  );
  const values = Object.entries(tags).map(([tag, value]) => [tagKey(tag), value]);
  const problem = self.setValues(Object.fromEntries(values), now());
  if (problem !== null) throw new Error(problem);
  return self;
}

function mapKeyOf({ hi, lo }: Incarnation): string {
  return `${hi} ${lo}`;
}

function now(): MonotonicMs {
  return asMonotonic(performance.now());
}
