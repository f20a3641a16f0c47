// Counts traffic, and also network errors, since throwing them would help nobody. A name is made up
// of fixed words and OS error codes, never of received bytes, so the maps can't grow without bound.

import { errnoOf } from '../../base/errors.ts';

export const TRANSPORT_ERROR_REASONS = [
  'udp-receive-failed',
  'udp-send-failed',
  'udp-send-closed',
  'udp-send-unsuitable-address',
  'udp-send-queue-full',
  'tcp-accept-failed',
  'tcp-in-failed',
  'tcp-in-evicted',
  'tcp-in-timeout',
  'tcp-in-idle',
  'tcp-in-too-long',
  'tcp-in-excess',
  'tcp-in-over-memory',
] as const;
export type TransportErrorReason = (typeof TRANSPORT_ERROR_REASONS)[number];

type SocketOperation = 'udp-receive' | 'udp-send' | 'tcp-accept' | 'tcp-in';

type Direction = 'sent' | 'received';

/** A packet is a datagram, or a request or answer over TCP. */
export type Traffic = Readonly<Record<'packets' | 'bytes', Readonly<Record<Direction, number>>>>;

export class Counters {
  readonly traffic = { packets: { sent: 0, received: 0 }, bytes: { sent: 0, received: 0 } };
  readonly #all = new Map<string, number>();
  readonly #byReason = new Map<TransportErrorReason, number>();

  /** For the log, with the OS error code in the name, as in `udp-send-EACCES`. */
  get all(): ReadonlyMap<string, number> {
    return this.#all;
  }

  /** For the metrics, whose labels have to be known before the first error. */
  get byReason(): ReadonlyMap<TransportErrorReason, number> {
    return this.#byReason;
  }

  count(reason: TransportErrorReason): void {
    increment(this.#all, reason);
    increment(this.#byReason, reason);
  }

  countPacket(direction: Direction, bytes: Uint8Array): void {
    this.traffic.packets[direction] += 1;
    this.traffic.bytes[direction] += bytes.length;
  }

  countFailure(operation: SocketOperation, error: Error): void {
    increment(this.#all, `${operation}-${errnoOf(error)}`);
    increment(this.#byReason, `${operation}-failed`);
  }
}

function increment<Key>(counts: Map<Key, number>, key: Key): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
