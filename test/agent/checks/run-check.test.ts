// Health checks against real servers and programs.

import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { startCheck } from '../../../src/agent/checks/run-check.ts';
import type { CheckTest } from '../../../src/settings/health-check-settings.ts';

const WAIT_MS_MAX = 10_000;

const outcome = async (check: CheckTest, timeoutMs = WAIT_MS_MAX): Promise<string | null> =>
  (await startCheck(check, timeoutMs).ended)?.reason ?? null;

async function listenOnFreePort(server: Server): Promise<number> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => {
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

test('an HTTP check succeeds with a status of 2xx or 3xx', async () => {
  const port = await listenOnFreePort(
    createHttpServer((request, response) =>
      response.writeHead(Number(request.url!.slice(1))).end('x'.repeat(1e6)),
    ),
  );
  const checkStatus = (status: number): Promise<string | null> =>
    outcome({ kind: 'http', url: `http://127.0.0.1:${port}/${status}` });
  expect(await Promise.all([200, 302, 404, 503].map(checkStatus))).toEqual([
    null,
    null,
    'it answered 404 Not Found',
    'it answered 503 Service Unavailable',
  ]);
});

test('a TCP check succeeds if the port accepts a connection', { timeout: 5000 }, async () => {
  const server = createServer((socket) => socket.resume());
  const port = await listenOnFreePort(server);
  expect(await outcome({ kind: 'tcp', host: '127.0.0.1', port })).toBeNull();
  server.close();
  await once(server, 'close');
  expect(await outcome({ kind: 'tcp', host: '127.0.0.1', port })).toBe(
    'connection refused (ECONNREFUSED)',
  );
});

test('a check fails if the server accepts the connection but does not answer', async () => {
  const port = await listenOnFreePort(createServer((socket) => socket.resume()));
  expect(await outcome({ kind: 'http', url: `http://127.0.0.1:${port}/` }, 50)).toBe(
    'no answer within 0.05 s',
  );
});

// Parsing these until the timeout kept the supervisor too busy to renew its leases.
test.each([
  ['1xx responses', '', 'HTTP/1.1 102\r\n\r\n', 'it sent 64 KiB without a final status'],
  ['chunks', 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n', '1\r\nx\r\n', null],
])('an HTTP check hangs up on endless %s', async (_, head, piece, reason) => {
  const server = createServer((socket) => {
    const flood = (): void => {
      socket.write(piece.repeat(10_000), (error) => error || setImmediate(flood));
    };
    socket.on('error', () => {}).write(head, flood);
  });
  const closed = once(server, 'connection').then(
    ([socket]) => new Promise((resolve) => socket.once('close', resolve)),
  );

  expect(
    await outcome(
      { kind: 'http', url: `http://127.0.0.1:${await listenOnFreePort(server)}/` },
      600_000,
    ),
  ).toBe(reason);
  await closed;
});

test('the output of a failed command is not part of the reason, because all hosts show the reason', async () => {
  expect(await outcome({ kind: 'shell', text: 'true' })).toBeNull();
  const { ended } = startCheck(
    { kind: 'shell', text: 'echo looking; echo "bad password geheim" >&2; exit 3' },
    WAIT_MS_MAX,
  );
  expect(await ended).toEqual({
    reason: 'it exited with code 3',
    output: ['looking', 'bad password geheim'],
  });
});
