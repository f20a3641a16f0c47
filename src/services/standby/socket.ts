// The HTTP server that a standby service's unit talks to.
//
// The unit's user, such as `postgres`, must not have the agent's socket, or any database superuser
// could stop other services. This socket offers only what the unit needs, and limits how much of
// our time it can take. standby-service.ts supplies the answers.

import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { listenOnUnixSocket } from '../../agent/index.ts';
import { errorReply, HttpError } from '../../api/http-error.ts';
import { OperationalError } from '../../base/errors.ts';
import { STANDBY_DIR } from '../systemd/paths.ts';

export interface StandbyAnswer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

/** Answers a request whose body is a JSON object, or throws an HttpError. */
export type Answerer = (
  method: string,
  path: string,
  body: Readonly<Record<string, unknown>>,
) => Promise<StandbyAnswer>;

/** Patroni needs two or three. Each can keep us busy for 60 ms with one packet of requests. */
const CONNECTIONS_MAX = 8;
const REQUESTS_MAX = 8;
/** The same limit as the agent's. */
const BODY_BYTES_MAX = 64 * 1024;
/**
 * Patroni sends a few requests every two seconds. A flood of them must neither keep us from
 * renewing other services' leases nor tie up the voters.
 */
const REQUEST_RATE = { everyMs: 5, burst: 20 };
const CHANGE_RATE = { everyMs: 200, burst: 20 };

export class StandbySocket {
  readonly path: string;
  readonly #answer: Answerer;
  readonly #server: Server;
  readonly #requests = new RateLimiter(REQUEST_RATE);
  readonly #changes = new RateLimiter(CHANGE_RATE);
  #requestCount = 0;

  constructor(service: string, answer: Answerer) {
    this.path = join(STANDBY_DIR, `${service}.sock`);
    this.#answer = answer;
    this.#server = createServer(
      { headersTimeout: 2000, requestTimeout: 5000, requireHostHeader: false },
      (request, response) => {
        void this.#onRequest(request, response);
      },
    );
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /** Opens the socket to the unit's `user` and to root only. Returns why that failed, or null. */
  async open(user: string): Promise<string | null> {
    mkdirSync(STANDBY_DIR, { recursive: true });
    // Anyone may enter the directory. The socket's own mode decides who can connect.
    chmodSync(STANDBY_DIR, 0o711);
    try {
      await listenOnUnixSocket(this.#server, this.path, 0o600);
    } catch (error) {
      if (error instanceof OperationalError) return error.message;
      throw error;
    }
    return new Promise((resolve) => {
      execFile('chown', ['--', user, this.path], (error, _, stderr) =>
        resolve(error === null ? null : stderr.trim() || error.message),
      );
    });
  }

  async close(): Promise<void> {
    await new Promise((resolve) => {
      this.#server.close(resolve);
      this.#server.closeAllConnections();
    });
  }

  async #onRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // A client can pipeline requests, or hang up and reconnect. Without this limit, they would all
    // pile up in our memory while they wait their turn.
    if (this.#requestCount >= REQUESTS_MAX) {
      request.socket.destroy();
      return;
    }

    this.#requestCount += 1;
    const { status, type, body } = await this.#answerTo(request).catch((error) => {
      const { status, headers, body } = errorReply(asReportable(error));
      return { status, type: headers['Content-Type']!, body };
    });
    this.#requestCount -= 1;
    response.writeHead(status, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(body) });
    response.end(body);
  }

  async #answerTo(request: IncomingMessage): Promise<StandbyAnswer> {
    const { method = '', url = '' } = request;
    await this.#requests.wait();
    if (method === 'PUT' || url === '/leader/take') await this.#changes.wait();
    return this.#answer(method, url, await readBody(request));
  }
}

/** This process supervises other services too, so no request may crash it. */
function asReportable(error: unknown): HttpError | OperationalError {
  if (error instanceof HttpError || error instanceof OperationalError) return error;
  return new HttpError(
    500,
    'internal-error',
    `internal error: ${String(error)}`,
    'please report this',
  );
}

/** Allows an initial burst, and after that one request per interval. */
class RateLimiter {
  readonly #everyMs: number;
  readonly #burstMs: number;
  #nextAtMs = Number.NEGATIVE_INFINITY;

  constructor({ everyMs, burst }: { readonly everyMs: number; readonly burst: number }) {
    this.#everyMs = everyMs;
    this.#burstMs = burst * everyMs;
  }

  async wait(): Promise<void> {
    const now = performance.now();
    this.#nextAtMs = Math.max(now - this.#burstMs, this.#nextAtMs) + this.#everyMs;
    if (this.#nextAtMs > now) await pause(this.#nextAtMs - now);
  }
}

async function readBody(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes > BODY_BYTES_MAX) {
      throw new HttpError(
        413,
        'body-too-large',
        `the body is larger than ${BODY_BYTES_MAX} bytes`,
        'send less',
        { Connection: 'close' },
      );
    }
    chunks.push(chunk);
  }

  const text = Buffer.concat(chunks).toString();
  try {
    const parsed: unknown = text === '' ? {} : JSON.parse(text);
    if (typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed)) {
      return parsed as Readonly<Record<string, unknown>>;
    }
  } catch {
    // Reported below.
  }
  throw new HttpError(
    400,
    'invalid-body',
    'the body is not a JSON object',
    'for example: {"value":"text"}',
  );
}
