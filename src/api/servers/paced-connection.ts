// Sits between a client's socket and Node's HTTP parser, and passes the input on in small slices.
//
// By default, Node parses all that it has read in one go, which can be thousands of requests. If a
// thousand clients did that to us at once, the agent would stall for longer than its lease.
//
// So the connections of a *listener* (a Unix socket or TCP port) wait in a `ParseQueue`, which
// parses one *slice* from each in rotation. A slice is a few lines, and never extends past the end
// of a request's headers. So if the server can't answer a request yet, it can suspend the input
// before the next request is parsed. Unread input stays in the kernel, and eventually blocks the
// client's writes. After parsing, fair-queue.ts decides when a request is answered.

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { BufferLimit } from './buffer-limit.ts';
import { withSmallReads } from './small-reads.ts';

/** Each listener may spend this long on parsing in one turn (iteration) of the event loop. */
const PARSE_MS_PER_TURN = 1;
/**
 * The maximum number of lines in a slice, enough for a browser's request. We count lines, not
 * bytes, because the parser's cost is per header and per chunk of a body, and each of those takes a
 * line.
 */
const SLICE_LINES_MAX = 32;
const NEWLINE = 0x0a;
/**
 * A streaming response stops writing once this much output is waiting for room in the kernel.
 * Node's default of 16 kB would let hundreds of short lines pile up per connection, at about 2 kB
 * of memory each. Discarding all those lines when the clients leave would take seconds.
 */
const OUTPUT_HIGH_WATER_BYTES = 256;

type WriteCallback = (error?: Error | null) => void;

/** What the connections of one listener share. */
export interface Pacing {
  /** How much we read from a socket at once. */
  readonly readBytes: number;
  readonly parseQueue: ParseQueue;
  readonly bufferLimit: BufferLimit;
}

/** The stream that the HTTP server uses in place of the client's socket. Output isn't paced. */
export class PacedConnection extends Duplex {
  readonly #socket: Socket;
  readonly #pacing: Pacing;
  /** The unparsed part of the last chunk. We read the next chunk only once this is empty. */
  #unparsed: Buffer = Buffer.alloc(0);
  #isSuspended = false;

  constructor(accepted: Socket, pacing: Pacing) {
    super({ writableHighWaterMark: OUTPUT_HIGH_WATER_BYTES });
    // The BufferLimit adds a `close` listener for each large unsent chunk. A streaming response can
    // have more than ten such chunks, and Node would then warn of a listener leak.
    this.setMaxListeners(0);
    const socket = withSmallReads(accepted, pacing.readBytes, (chunk) => {
      this.#unparsed = chunk;
      this.#queueIfReady();
    });
    this.#socket = socket;
    this.#pacing = pacing;
    socket.on('end', () => this.#queueIfReady());
    socket.on('timeout', () => this.emit('timeout'));
    socket.on('error', () => this.destroy());
    socket.on('close', () => this.destroy());
    this.on('resume', () => this.#queueIfReady());
  }

  /** Whether `suspendUntil` has stopped the parsing. */
  get isSuspended(): boolean {
    return this.#isSuspended;
  }

  /**
   * Parses no more input until `promise` resolves. We can't use `pause` for this, because the HTTP
   * server resumes the connection after every request.
   */
  async suspendUntil(promise: Promise<unknown>): Promise<void> {
    this.#isSuspended = true;
    await promise;
    this.#isSuspended = false;
    this.#queueIfReady();
  }

  /** Hands the parser the next slice, or the end of the input. Only the `ParseQueue` calls this. */
  parseSlice(): void {
    if (!this.#mayParse) return;
    if (this.#unparsed.length === 0) {
      if (this.#socket.readableEnded) this.push(null);
      return;
    }
    const length = sliceLength(this.#unparsed);
    const slice = this.#unparsed.subarray(0, length);
    this.#unparsed = this.#unparsed.subarray(length);
    this.push(slice);
    if (this.#unparsed.length === 0) this.#socket.resume();
    else this.#queueIfReady();
  }

  #queueIfReady(): void {
    const hasInput = this.#unparsed.length > 0 || this.#socket.readableEnded;
    if (hasInput && this.#mayParse) this.#pacing.parseQueue.add(this);
  }

  get #mayParse(): boolean {
    return this.readable && this.writable && !this.isPaused() && !this.#isSuspended;
  }

  /** Writes a chunk, and counts it against the BufferLimit until the kernel has accepted it. */
  override write(
    chunk: Buffer | string,
    encoding?: BufferEncoding | WriteCallback,
    callback?: WriteCallback,
  ): boolean {
    if (typeof encoding === 'function') return this.write(chunk, undefined, encoding);
    const key = typeof chunk === 'string' ? undefined : chunk;
    const release = this.#pacing.bufferLimit.hold(this, chunk.length, key);
    return super.write(chunk, encoding ?? 'utf8', (error) => {
      release();
      callback?.(error);
    });
  }

  // The HTTP server calls these two methods of a socket, if they exist.

  setTimeout(ms: number): void {
    this.#socket.setTimeout(ms);
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  // The remaining methods implement Duplex.

  /** Does nothing, because the `ParseQueue` decides when we push. */
  override _read(): void {}

  override _writev(chunks: { chunk: Buffer }[], done: WriteCallback): void {
    this.#socket.cork();
    for (const [i, { chunk }] of chunks.entries()) {
      this.#socket.write(chunk, i === chunks.length - 1 ? done : undefined);
    }
    this.#socket.uncork();
  }

  override _final(done: WriteCallback): void {
    this.#socket.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#socket.destroy();
    done(error);
  }
}

/** The connections of one listener that have input to parse. They take turns, a slice at a time. */
export class ParseQueue {
  readonly #waiting = new Set<PacedConnection>();
  #isTurnScheduled = false;

  add(connection: PacedConnection): void {
    this.#waiting.add(connection);
    this.#scheduleTurn();
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    setImmediate(this.#parseQueuedSlices);
  }

  readonly #parseQueuedSlices = (): void => {
    const endsAtMs = performance.now() + PARSE_MS_PER_TURN;
    // A connection that has more input adds itself again, and this loop then comes back to it.
    for (const connection of this.#waiting) {
      this.#waiting.delete(connection);
      connection.parseSlice();
      if (performance.now() >= endsAtMs) break;
    }
    this.#isTurnScheduled = false;
    if (this.#waiting.size > 0) this.#scheduleTurn();
  };
}

/**
 * Returns the length of the next slice of `bytes`. A slice ends early after an empty line, because
 * that marks the end of a request's headers.
 */
function sliceLength(bytes: Buffer): number {
  let lineStart = 0;
  for (let count = 0; count < SLICE_LINES_MAX; count++) {
    const lineEnd = bytes.indexOf(NEWLINE, lineStart) + 1;
    if (lineEnd === 0) return bytes.length;
    if (lineEnd - lineStart <= '\r\n'.length) return lineEnd;
    lineStart = lineEnd;
  }
  return lineStart;
}
