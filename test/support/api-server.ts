// Starts servers of api/ on sockets in a temporary directory, and sends raw bytes to them. Everything is closed after each test.

import { createConnection, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { AgentHandle } from '../../src/agent/handle.ts';
import { ApiServer, type ApiServerOptions } from '../../src/api/index.ts';
import { type Client, connect } from '../../src/client/http-client.ts';
import type { ProblemJson } from '../../src/contract.ts';
import { temporaryDir } from './temporary.ts';

/** Not an `afterEach` in this file, because it would only apply to the first test file of a process. */
export function later(cleanup: () => void | Promise<void>): void {
  onTestFinished(cleanup);
}

export interface Served {
  readonly server: ApiServer;
  readonly path: string;
  readonly client: Client;
}

export async function serve(
  agent: AgentHandle,
  options: Partial<ApiServerOptions> = {},
  path = join(temporaryDir(), 'quorate.sock'),
): Promise<Served> {
  const server = new ApiServer(agent, { access: 'admin', ...options });
  await server.listen(path);
  later(() => server.close());
  return { server, path, client: connect(path) };
}

export interface Raw {
  readonly socket: Socket;
  /** Everything that was received so far. */
  text(): string;
  /** Resolves when the received text satisfies `isThere`. Rejects if the connection closes before. */
  until(isThere: (text: string) => boolean): Promise<string>;
  /** Resolves with everything that was received when the connection is closed. */
  closed(): Promise<string>;
}

export function raw(path: string, send = ''): Raw {
  const socket = createConnection({ path });
  later(() => {
    socket.destroy();
  });
  let received = '';
  let isClosed = false;
  const waiters = new Set<() => void>();
  const wake = (): void => {
    for (const waiter of [...waiters]) waiter();
  };
  socket.on('data', (bytes: Buffer) => {
    received += bytes.toString('utf8');
    wake();
  });
  socket.on('error', () => {});
  socket.on('close', () => {
    isClosed = true;
    wake();
  });
  if (send !== '') socket.write(send);
  const when = (isDone: () => boolean, mustBeOpen: boolean): Promise<string> =>
    new Promise((resolve, reject) => {
      const look = (): void => {
        const isFinished = isDone();
        if (!isFinished && !(mustBeOpen && isClosed)) return;
        waiters.delete(look);
        if (isFinished) resolve(received);
        else reject(new Error(`closed after ${JSON.stringify(received)}`));
      };
      waiters.add(look);
      look();
    });
  return {
    socket,
    text: () => received,
    until: (isThere) => when(() => isThere(received), true),
    closed: () => when(() => isClosed, false),
  };
}

/** Resolves when the condition is true. Checks it in each turn of the event loop. */
export async function eventually(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await new Promise((resolve) => setTimeout(resolve, 2));
}

/** Checks the format of an error, and returns it. */
export async function problemOf(response: Promise<{ status: number; body: string }>): Promise<ProblemJson> {
  const { status, body } = await response;
  const problem = JSON.parse(body) as ProblemJson;
  expect(problem.status).toBe(status);
  expect(problem.type).toBe(`urn:quorate:problem:${problem.code}`);
  for (const text of [problem.title, problem.detail, problem.hint]) expect(text).not.toBe('');
  return problem;
}
