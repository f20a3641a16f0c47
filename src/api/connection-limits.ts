// Limits connections fairly. With `maxConnections`, a Node server rejects new connections, so one process could lock out all others. Here a
// new connection is accepted, and the one that has been idle longest is closed (an incomplete request counts as idle). If none is idle, the
// one that has not read its answers for longest is closed. Streams are never closed for this; they have their own limit.

import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

interface Connection {
  /** Answers that the client has not read yet. */
  readonly answers: Set<ServerResponse>;
  isStream: boolean;
}

export class ConnectionLimits {
  readonly #max: number;
  /** In order of last activity, the most recent last. */
  readonly #all = new Map<Socket, Connection>();

  constructor(max: number) {
    this.#max = max;
  }

  get count(): number {
    return this.#all.size;
  }

  add(socket: Socket): void {
    if (this.#all.size >= this.#max) this.#makeRoom();
    this.#all.set(socket, { answers: new Set(), isStream: false });
    socket.once('close', () => this.#all.delete(socket));
  }

  /** Call this when a request is complete. Returns the number of pending answers of this connection. */
  answering(response: ServerResponse): number {
    const { socket } = response.req;
    const connection = this.#all.get(socket);
    if (connection === undefined) return 0;
    connection.answers.add(response);
    this.#putLast(socket, connection);
    response.once('close', () => {
      connection.answers.delete(response);
      connection.isStream = false;
      this.#putLast(socket, connection);
    });
    return connection.answers.size;
  }

  streaming({ req }: ServerResponse): void {
    const connection = this.#all.get(req.socket);
    if (connection !== undefined) connection.isStream = true;
  }

  isAnswering(socket: Socket): boolean {
    return (this.#all.get(socket)?.answers.size ?? 0) > 0;
  }

  /**
   * Limits the memory for answers that clients have not read. Beyond `bytesMax`, the slowest readers are disconnected, but never the latest
   * client.
   */
  limitBufferedBytes(bytesMax: number): void {
    const waiting = [...this.#all].filter(
      ([, { answers, isStream }]) => answers.size > 0 && !isStream,
    );
    const sizes = waiting.map(([, { answers }]) =>
      [...answers].reduce((sum, answer) => sum + answer.writableLength, 0),
    );
    let bytes = sizes.reduce((sum, size) => sum + size, 0);
    for (const [i, [socket]] of waiting.slice(0, -1).entries()) {
      if (bytes <= bytesMax) return;
      bytes -= sizes[i]!;
      this.#cut(socket);
    }
  }

  #makeRoom(): void {
    const all = [...this.#all];
    const [socket] =
      all.find(([, { answers }]) => answers.size === 0) ??
      all.find(([, { isStream }]) => !isStream) ??
      [];
    if (socket !== undefined) this.#cut(socket);
  }

  // Remove it immediately instead of waiting for `close`, to make room for the next connection.
  #cut(socket: Socket): void {
    this.#all.delete(socket);
    socket.destroy();
  }

  #putLast(socket: Socket, connection: Connection): void {
    if (this.#all.delete(socket)) this.#all.set(socket, connection);
  }
}
