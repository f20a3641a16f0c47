// Caps the memory that the clients of one socket or port can tie up by not reading their responses.
// Each unsent buffer has a *hold* for every connection that it was written to. When the buffers add
// up to too much, we disconnect the clients that hold the oldest one.

import type { Duplex } from 'node:stream';

/**
 * Buffers up to this size aren't counted, since the limit on connections bounds their total. So we
 * never disconnect a client with short answers to make room for other clients' answers.
 */
const SMALL_BUFFER_BYTES = 4096;

interface HeldBuffer {
  readonly bytes: number;
  /** The holds on this buffer. A member list that readers share has several, but counts once. */
  readonly holds: Set<{ readonly connection: Duplex }>;
}

export class BufferLimit {
  readonly #bytesMax: number;
  /** The buffers that count against the limit, by the key passed to `hold`, oldest first. */
  readonly #buffers = new Map<object, HeldBuffer>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Counts `bytes` against the limit, until the connection closes or the returned function is
   * called. Holds that pass the same `key` share one buffer.
   */
  hold(connection: Duplex, bytes: number, key: object = {}): () => void {
    if (bytes <= SMALL_BUFFER_BYTES || connection.destroyed) return () => {};

    const buffer = this.#buffers.get(key) ?? this.#add(key, bytes);
    const hold = { connection };
    const release = (): void => {
      connection.off('close', release);
      buffer.holds.delete(hold);
      if (buffer.holds.size === 0) this.#forget(key, buffer);
    };
    buffer.holds.add(hold);
    connection.on('close', release);
    this.#makeRoom();
    return release;
  }

  #add(key: object, bytes: number): HeldBuffer {
    const buffer: HeldBuffer = { bytes, holds: new Set() };
    this.#buffers.set(key, buffer);
    this.#bytes += bytes;
    return buffer;
  }

  #forget(key: object, buffer: HeldBuffer): void {
    if (this.#buffers.get(key) !== buffer) return;
    this.#buffers.delete(key);
    this.#bytes -= buffer.bytes;
  }

  /**
   * Drops the oldest buffers, and closes their connections, until we are within the limit. The
   * newest buffer always stays, so that even a member list that exceeds the limit can be read.
   */
  #makeRoom(): void {
    for (const [key, buffer] of this.#buffers) {
      if (this.#bytes <= this.#bytesMax || this.#buffers.size === 1) return;
      this.#forget(key, buffer);
      for (const { connection } of buffer.holds) connection.destroy();
    }
  }
}
