// Stands between a client's socket and Node's HTTP parser, and passes the input on in small slices.
//
// Left alone, Node parses whatever it can read in one go, and creates objects for every request and
// for every piece of a body. One read can hold thousands of requests, and a thousand clients can
// send at the same moment, which would stall the agent for longer than its lease.
//
// So a connection waits in its listener's `ParseQueue` for each slice, and a slice ends where the
// headers of a request end. That lets the server suspend the input as soon as it sees a request
// that it can't answer yet. Whatever else the client has sent stays in the kernel, and the client's
// writes block. fair-queue.ts takes over from here, and decides when each request is answered.

import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { BufferLimit } from './buffer-limit.ts';
import { withSmallReads } from './small-reads.ts';

/** Each listener may spend this long on parsing in one turn of the event loop. */
const PARSE_MS_PER_TURN = 1;
/**
 * The parser's work grows with the lines rather than the bytes, because every header and every
 * piece of a chunked body takes a line. This many are enough for a browser's request.
 */
const SLICE_LINES_MAX = 32;
const NEWLINE = 0x0a;
/**
 * A stream stops writing once this much is waiting for room in the kernel. Each waiting line costs
 * about 2 kB, however short it is. Node's default of 16 kB would let hundreds of keep-alives pile
 * up on each connection, and discarding them all when the clients leave would take seconds.
 */
const PENDING_BYTES_MAX = 256;

type WriteCallback = (error?: Error | null) => void;

/** What the connections of one listener share. */
export interface Pacing {
  /** How much we read from a socket at once. */
  readonly readBytes: number;
  readonly parseQueue: ParseQueue;
  readonly bufferLimit: BufferLimit;
}

/** What the HTTP server gets instead of the socket. Output passes straight through. */
export class PacedConnection extends Duplex {
  readonly #socket: Socket;
  readonly #pacing: Pacing;
  /** The rest of the last chunk that we read. We read the next one once this is empty. */
  #unparsed: Buffer = Buffer.alloc(0);
  #isSuspended = false;

  constructor(accepted: Socket, pacing: Pacing) {
    super({ writableHighWaterMark: PENDING_BYTES_MAX });
    // The BufferLimit adds a listener for each unread chunk, and a stream can have over ten.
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

  /** Whether the client has sent requests that have to wait for the current answer. */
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

  /** Writes like any stream, and counts the chunk as held until the kernel has taken it. */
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

  // The rest is what every Duplex has to implement.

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
    setImmediate(this.#takeTurn);
  }

  readonly #takeTurn = (): void => {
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

/** Returns how many of these bytes make the next slice. An empty line ends a request's headers. */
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
