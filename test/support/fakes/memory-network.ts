// An in-memory network for the simulator and for unit tests. It carries datagrams and TCP
// *exchanges* (one request and its answer). Each agent opens a `MemoryTransport` on the shared
// `MemoryNetwork`, and uses it in place of its sockets.
//
// The network has no timers or randomness of its own. Its *policy* decides which packets are lost,
// duplicated or delayed, and its *scheduler* runs each delivery when it is due.
//
// We look up a packet's destination when the packet arrives, not when it is sent. If no transport
// is listening at that address then, a datagram is lost and an exchange is refused.

import type { ExchangeAnswer, Receiver, Transport } from '../../../src/network/transport/types.ts';
import { type Address, assert } from '../../../src/quorum/index.ts';

export interface Scheduler {
  schedule(delayMs: number, fn: () => void): void;
}

export interface MemoryPolicy {
  /**
   * Returns one delay in milliseconds for each copy of the datagram that will arrive. An empty list
   * loses the datagram, and two delays duplicate it. Must not modify `bytes`.
   */
  datagram(from: Address, to: Address, bytes: Uint8Array): readonly number[];
  /**
   * Returns the delay in milliseconds for one leg of a TCP exchange, or null to lose that leg. It
   * is called for the request, and again for the answer.
   */
  exchange(from: Address, to: Address, leg: 'request' | 'answer'): number | null;
}

/** The size of a reusable buffer. Any real datagram fits, and a longer one gets its own array. */
const BUFFER_BYTES = 2048;
/** The maximum number of unused buffers that we keep for reuse. */
const FREE_BUFFERS_MAX = 4096;

/**
 * A copy of a datagram in flight. Duplicates of the datagram share one copy. Once they have all
 * arrived, we reuse its buffer.
 */
interface DatagramCopy {
  /** The reusable memory behind `bytes`. It is empty for a datagram above BUFFER_BYTES. */
  readonly buffer: Uint8Array;
  bytes: Uint8Array;
  arrivalsLeft: number;
}

export class MemoryNetwork {
  readonly #scheduler: Scheduler;
  readonly #policy: MemoryPolicy;
  readonly #openTransports = new Map<Address, MemoryTransport>();
  readonly #freeCopies: DatagramCopy[] = [];

  constructor(scheduler: Scheduler, policy: MemoryPolicy) {
    this.#scheduler = scheduler;
    this.#policy = policy;
  }

  /** Returns a new transport that owns `address` until it is closed. */
  open(address: Address): MemoryTransport {
    assert(!this.#openTransports.has(address), `${address} is open already`);
    const transport = new MemoryTransport(this, address);
    this.#openTransports.set(address, transport);
    return transport;
  }

  get openCount(): number {
    return this.#openTransports.size;
  }

  /** Frees the address of a transport that has closed. Only `MemoryTransport` calls this. */
  releaseAddress(transport: MemoryTransport): void {
    if (this.#openTransports.get(transport.address) === transport) {
      this.#openTransports.delete(transport.address);
    }
  }

  /**
   * Schedules a datagram's arrivals, as the policy decides. Tests should call
   * `MemoryTransport.send` instead.
   */
  send(from: Address, to: Address, bytes: Uint8Array): void {
    const delaysMs = this.#policy.datagram(from, to, bytes);
    if (delaysMs.length === 0) return;
    const copy = this.#copyDatagram(bytes, delaysMs.length);
    const arrive = (): void => {
      this.#openTransports.get(to)?.receiver?.datagram(from, copy.bytes);
      copy.arrivalsLeft -= 1;
      const isReusable = copy.arrivalsLeft === 0 && copy.buffer.length > 0;
      if (isReusable && this.#freeCopies.length < FREE_BUFFERS_MAX) this.#freeCopies.push(copy);
    };
    for (let i = 0; i < delaysMs.length; i++) this.#scheduler.schedule(delaysMs[i]!, arrive);
  }

  /**
   * Sends a request, and calls `done` once with the answer or the failure. Tests should call
   * `MemoryTransport.exchange` instead.
   */
  exchange(
    from: Address,
    to: Address,
    bytes: Uint8Array,
    timeoutMs: number,
    done: (answer: ExchangeAnswer) => void,
  ): void {
    let isDone = false;
    const finish = (answer: ExchangeAnswer): void => {
      if (isDone) return;
      isDone = true;
      done(answer);
    };
    // If the request or the answer is lost, this timeout is what ends the exchange.
    this.#scheduler.schedule(timeoutMs, () => finish({ kind: 'failed', reason: 'timeout' }));
    const requestDelayMs = this.#policy.exchange(from, to, 'request');
    if (requestDelayMs === null) return;
    const requestBytes = new Uint8Array(bytes);

    const sendBack = (answer: ExchangeAnswer): void => {
      const answerDelayMs = this.#policy.exchange(to, from, 'answer');
      if (answerDelayMs !== null) this.#scheduler.schedule(answerDelayMs, () => finish(answer));
    };
    this.#scheduler.schedule(requestDelayMs, () => {
      const peer = this.#openTransports.get(to);
      if (peer === undefined || peer.receiver === null) {
        sendBack({ kind: 'failed', reason: 'ECONNREFUSED' });
        return;
      }
      let isAnswered = false;
      peer.receiver.request(from, requestBytes, (answer) => {
        if (isAnswered || peer.isClosed) return;
        isAnswered = true;
        sendBack({ kind: 'answer', bytes: new Uint8Array(answer) });
      });
    });
  }

  /** Fails an exchange that was started on a closed transport. `done` is called asynchronously. */
  failAsClosed(done: (answer: ExchangeAnswer) => void): void {
    this.#scheduler.schedule(0, () => done({ kind: 'failed', reason: 'closed' }));
  }

  /** Copies a datagram, since its sender may reuse `bytes` before the datagram arrives. */
  #copyDatagram(bytes: Uint8Array, arrivalCount: number): DatagramCopy {
    if (bytes.length > BUFFER_BYTES) {
      return {
        buffer: new Uint8Array(0),
        bytes: new Uint8Array(bytes),
        arrivalsLeft: arrivalCount,
      };
    }
    const copy = this.#freeCopies.pop() ?? {
      buffer: new Uint8Array(BUFFER_BYTES),
      bytes,
      arrivalsLeft: 0,
    };
    copy.buffer.set(bytes);
    copy.bytes = copy.buffer.subarray(0, bytes.length);
    copy.arrivalsLeft = arrivalCount;
    return copy;
  }
}

/** One agent's connection to a `MemoryNetwork`. Create it with `MemoryNetwork.open`. */
export class MemoryTransport implements Transport {
  readonly address: Address;
  readonly #network: MemoryNetwork;
  #receiver: Receiver | null = null;
  #isClosed = false;

  constructor(network: MemoryNetwork, address: Address) {
    this.#network = network;
    this.address = address;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The handler of incoming packets, or null before `listen` and after `close`. */
  get receiver(): Receiver | null {
    return this.#receiver;
  }

  send(to: Address, bytes: Uint8Array): void {
    if (!this.#isClosed) this.#network.send(this.address, to, bytes);
  }

  exchange(
    to: Address,
    bytes: Uint8Array,
    timeoutMs: number,
    done: (answer: ExchangeAnswer) => void,
  ): void {
    if (this.#isClosed) this.#network.failAsClosed(done);
    else this.#network.exchange(this.address, to, bytes, timeoutMs, done);
  }

  listen(receiver: Receiver): void {
    assert(this.#receiver === null, 'a transport listens once');
    this.#receiver = receiver;
  }

  close(): void {
    this.#isClosed = true;
    this.#receiver = null;
    this.#network.releaseAddress(this);
  }
}

/** Returns a transport that delegates to `inner`, except for the overridden methods. */
export function wrapTransport(inner: Transport, overrides: Partial<Transport>): Transport {
  return {
    send: (to, bytes) => inner.send(to, bytes),
    exchange: (to, bytes, timeoutMs, done) => inner.exchange(to, bytes, timeoutMs, done),
    listen: (receiver) => inner.listen(receiver),
    close: () => inner.close(),
    ...overrides,
  };
}
