// Caps the memory that the clients of one socket or port can tie up by not reading their responses.
// A connection *holds* a buffer until the buffer has been sent. When the held buffers exceed the
// limit, we disconnect the clients that hold the oldest buffer.

import type { Duplex } from 'node:stream';

/**
 * Buffers up to this size aren't counted: the limit on connections already bounds their total. A
 * client that only gets short responses is therefore never disconnected here.
 */
const SMALL_BUFFER_BYTES = 4096;

interface HeldBuffer {
  readonly bytes: number;
  /** One hold per unsent write. The buffer counts only once, however many clients share it. */
  readonly holds: Set<{ readonly connection: Duplex }>;
}

export class BufferLimit {
  readonly #bytesMax: number;
  /** The buffers that count against the limit, by the key passed to `hold`, oldest first. */
  readonly #buffers = new Map<object, HeldBuffer>();
  #heldBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Counts `bytes` against the limit until the connection closes or the returned function is
   * called. `key` identifies the buffer, so that one that several clients share is counted only
   * once. This may close connections to make room.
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
    this.#heldBytes += bytes;
    return buffer;
  }

  #forget(key: object, buffer: HeldBuffer): void {
    if (this.#buffers.get(key) !== buffer) return;
    this.#buffers.delete(key);
    this.#heldBytes -= buffer.bytes;
  }

  /**
   * Drops the oldest buffers, and closes their connections, until we are within the limit. The
   * newest buffer always stays, so that even a member list that exceeds the limit can be read.
   */
  #makeRoom(): void {
    for (const [key, buffer] of this.#buffers) {
      if (this.#heldBytes <= this.#bytesMax || this.#buffers.size === 1) return;
      this.#forget(key, buffer);
      for (const { connection } of buffer.holds) connection.destroy();
    }
  }
}
