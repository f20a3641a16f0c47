// Starts the real API server on a Unix socket, usually in front of a fake agent (fake-agent.ts). A
// test can then send it JSON requests, or use a raw connection to control every byte. Servers and
// raw connections are closed when the test ends.

import { createConnection, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { ApiServer, type ApiServerOptions } from '../../../src/api/index.ts';
import type { ApiErrorBody } from '../../../src/api-types.ts';
import { type Client, createClient } from '../../../src/client/http-client.ts';
import type { MonitorHandle } from '../../../src/monitor/monitor-handle.ts';
import { ROUTES } from '../../../src/program/agent/layers.ts';
import { temporaryDir } from '../temporary.ts';

/** A running API server, with several ways to send it requests. */
export interface ServedApi<Agent extends MonitorHandle = MonitorHandle> {
  readonly agent: Agent;
  readonly server: ApiServer<MonitorHandle>;
  /** The path of the server's socket. */
  readonly path: string;
  readonly client: Client;
  /**
   * Sends a request such as `GET /v1/status`. Returns the response's JSON fields, plus the HTTP
   * status as `status`. Fails the test if an error response is malformed.
   */
  requestJson(request: string, body?: unknown): Promise<Record<string, unknown>>;
  /**
   * Sends a request such as `GET /v1/events` on a new raw connection, and returns the connection.
   * Each line of `headers` must end in CRLF.
   */
  open(request: string, headers?: string, body?: string): RawConnection;
}

/** Serves the API of `agent` until the test ends, by default with all routes and admin access. */
export async function serve<Agent extends MonitorHandle>(
  agent: Agent,
  options: Partial<ApiServerOptions> = {},
  path = join(temporaryDir(), 'quorate.sock'),
): Promise<ServedApi<Agent>> {
  const server = new ApiServer<MonitorHandle>(agent, {
    routes: ROUTES,
    access: 'admin',
    ...options,
  });
  await server.listen(path);
  onTestFinished(() => server.close());
  const client = createClient(path);
  const requestJson: ServedApi['requestJson'] = async (request, body) => {
    const [method, target] = request.split(' ') as [string, string];
    const response = await client.request(method, target, body);
    const answer = response.body === '' ? {} : JSON.parse(response.body);
    if (response.status >= 400) expectWellFormedError(answer, response.status);
    return { ...answer, status: response.status };
  };
  const open: ServedApi['open'] = (request, headers = '', body = '') =>
    openRawConnection(path, `${request} HTTP/1.1\r\nHost: q\r\n${headers}\r\n${body}`);
  return { agent, server, path, client, requestJson, open };
}

/**
 * Checks an error's body: `status` matches the response, `type` matches `code`, and the title,
 * detail and hint aren't empty.
 */
function expectWellFormedError(errorBody: ApiErrorBody, status: number): void {
  expect(errorBody).toMatchObject({ status, type: `urn:quorate:problem:${errorBody.code}` });
  expect([errorBody.title, errorBody.detail, errorBody.hint]).not.toContain('');
}

/** The header that makes the server close the connection after responding. */
export const CLOSE_HEADER = 'Connection: close\r\n';

/** Returns true if `text` contains the empty line that ends a response's headers. */
export const hasHeaders = (text: string): boolean => text.includes('\r\n\r\n');

/** A connection that collects what the server sends as text, without parsing it. */
export interface RawConnection {
  readonly socket: Socket;
  /**
   * Waits until the text received so far satisfies `isComplete`, and returns that text. Rejects if
   * the connection closes first.
   */
  until(isComplete: (text: string) => boolean): Promise<string>;
  /** Resolves with everything received, once the connection closes. */
  closed(): Promise<string>;
}

/** Connects to the Unix socket at `path`, and sends `initialText`. Socket errors are ignored. */
export function openRawConnection(path: string, initialText = ''): RawConnection {
  const socket = createConnection({ path });
  onTestFinished(() => void socket.destroy());
  let received = '';
  socket.setEncoding('utf8').on('data', (text: string) => {
    received += text;
  });
  socket.on('error', () => {});
  const closed = new Promise<string>((resolve) => socket.once('close', () => resolve(received)));
  if (initialText !== '') socket.write(initialText);
  const until: RawConnection['until'] = async (isComplete) => {
    while (!isComplete(received)) {
      if (socket.closed) throw new Error(`closed after ${JSON.stringify(received)}`);
      await Promise.race([closed, new Promise((resolve) => socket.once('data', resolve))]);
    }
    return received;
  };
  return { socket, until, closed: () => closed };
}
