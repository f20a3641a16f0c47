// Counts network traffic and socket errors. We count errors rather than throw them, because the
// caller could do nothing about them. Counter names never contain received bytes, so the maps can't
// grow without bound.

import { errnoOf } from '../../base/errors.ts';

/** The kinds of error that we count. manual/reference.md explains each of them. */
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

/** The totals in each direction. A packet is a datagram, or a request or answer over TCP. */
export type Traffic = Readonly<Record<'packets' | 'bytes', Readonly<Record<Direction, number>>>>;

export class Counters {
  readonly traffic = { packets: { sent: 0, received: 0 }, bytes: { sent: 0, received: 0 } };
  readonly #byName = new Map<string, number>();
  readonly #byReason = new Map<TransportErrorReason, number>();

  /** The error counts for the log. A name includes any OS error code, as in `udp-send-EACCES`. */
  get byName(): ReadonlyMap<string, number> {
    return this.#byName;
  }

  /** The error counts for the metrics. These omit OS error codes, since labels must be fixed. */
  get byReason(): ReadonlyMap<TransportErrorReason, number> {
    return this.#byReason;
  }

  /** Counts an error that we have detected ourselves, such as a timeout. */
  count(reason: TransportErrorReason): void {
    increment(this.#byName, reason);
    increment(this.#byReason, reason);
  }

  countPacket(direction: Direction, bytes: Uint8Array): void {
    this.traffic.packets[direction] += 1;
    this.traffic.bytes[direction] += bytes.length;
  }

  /** Counts an error that the operating system has reported. */
  countFailure(operation: SocketOperation, error: Error): void {
    increment(this.#byName, `${operation}-${errnoOf(error)}`);
    increment(this.#byReason, `${operation}-failed`);
  }
}

function increment<Key>(counts: Map<Key, number>, key: Key): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
