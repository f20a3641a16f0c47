// The HTTP server for the unit of one service. Its user, such as `postgres`, must not use the socket of the agent: any superuser of the
// database could stop other services then. This socket only offers what the unit needs. The answers are those of standby-service.ts.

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

/** `body`: a JSON object. Throws an HttpError. */
export type Answerer = (
  method: string,
  path: string,
  body: Readonly<Record<string, unknown>>,
) => Promise<StandbyAnswer>;

/** Patroni needs two or three. Each one can keep this process busy for 60 ms with the requests of a single packet. */
const CONNECTIONS_MAX = 8;
const REQUESTS_MAX = 8;
/** As for the requests to the agent. */
const BODY_BYTES_MAX = 64 * 1024;
/**
 * Patroni sends a few requests every two seconds. Many more of them must not keep this host from renewing the leases of other services, nor the
 * voters busy.
 */
const REQUESTS = { everyMs: 5, burst: 20 };
const CHANGES = { everyMs: 200, burst: 20 };

export class StandbySocket {
  readonly path: string;
  readonly #answer: Answerer;
  readonly #server: Server;
  readonly #requests = new Pace(REQUESTS);
  readonly #changes = new Pace(CHANGES);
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

  /** `user`: the one of the unit. Nobody else but root can open the socket. Returns why that failed, or null. */
  async open(user: string): Promise<string | null> {
    mkdirSync(STANDBY_DIR, { recursive: true });
    // Every user may reach the socket, but only one may open it.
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
    // A client can send requests without waiting for answers, or close its connection and open the next one. Without this limit, all of them
    // would wait for their turn in the memory of this process.
    if (this.#requestCount >= REQUESTS_MAX) return void request.socket.destroy();
    this.#requestCount += 1;
    const { status, type, body } = await this.#answerTo(request).catch((error) => {
      const { status, headers, body } = errorReply(expected(error));
      return { status, type: headers['Content-Type']!, body };
    });
    this.#requestCount -= 1;
    response.writeHead(status, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(body) });
    response.end(body);
  }

  async #answerTo(request: IncomingMessage): Promise<StandbyAnswer> {
    const { method = '', url = '' } = request;
    await this.#requests.turn();
    if (method === 'PUT' || url === '/leader/take') await this.#changes.turn();
    return this.#answer(method, url, await readBody(request));
  }
}

/** This process also supervises other services, so a request must not end it. */
function expected(error: unknown): HttpError | OperationalError {
  if (error instanceof HttpError || error instanceof OperationalError) return error;
  return new HttpError(
    500,
    'internal-error',
    `internal error: ${String(error)}`,
    'please report this',
  );
}

/** Allows some requests at once, and then one after each interval. */
class Pace {
  readonly #everyMs: number;
  readonly #burstMs: number;
  #nextAtMs = Number.NEGATIVE_INFINITY;

  constructor({ everyMs, burst }: { readonly everyMs: number; readonly burst: number }) {
    this.#everyMs = everyMs;
    this.#burstMs = burst * everyMs;
  }

  async turn(): Promise<void> {
    const now = performance.now();
    this.#nextAtMs = Math.max(now - this.#burstMs, this.#nextAtMs) + this.#everyMs;
    if (this.#nextAtMs > now) await pause(this.#nextAtMs - now);
  }
}

async function readBody(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of request) {
    bytes += piece.length;
    if (bytes > BODY_BYTES_MAX)
      throw new HttpError(
        413,
        'body-too-large',
        `the body is larger than ${BODY_BYTES_MAX} bytes`,
        'send less',
        { Connection: 'close' },
      );
    pieces.push(piece);
  }
  const text = Buffer.concat(pieces).toString();
  try {
    const parsed: unknown = text === '' ? {} : JSON.parse(text);
    if (typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed))
      return parsed as Readonly<Record<string, unknown>>;
  } catch {}
  throw new HttpError(
    400,
    'invalid-body',
    'the body is not a JSON object',
    'for example: {"value":"text"}',
  );
}
