// The link between `quorate run` and its agent, when answers arrive out of order.

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { HOST_CLOCKS } from '../../src/run/deadline.ts';
import { LeaseLink } from '../../src/run/lease-link.ts';
import { WorkloadRunner } from '../../src/run/workload-runner.ts';
import { temporaryDir } from '../support/temporary.ts';

const TERMS = { client: 'c1', leaseMs: 3000, stopMs: 1000, node: 'n1' };
const HELD = { ...TERMS, type: 'renew', remainingMs: 2900, sessionNumber: 7, token: 12 };
const REVOKED = { ...TERMS, type: 'revoke', remainingMs: 0, reason: 'n1 is shutting down' };

test('a command does not start after the agent has been told that nothing is running', async () => {
  const socketPath = join(temporaryDir(), 'socket');
  const streams: ServerResponse[] = [];
  const renewals: ServerResponse[] = [];
  const server = createServer((request, response) => {
    if (request.url?.startsWith('/v1/lease?')) {
      streams.push(response);
      if (streams.length === 1) response.write(`${JSON.stringify({ ...HELD, type: 'grant' })}\n`);
      else server.emit('again');
    } else if (request.url === '/v1/lease/renew') {
      // The answer only arrives after the lease is revoked and the client has said that nothing
      // runs.
      renewals.push(response);
      streams[0]!.write(`${JSON.stringify(REVOKED)}\n`);
    } else {
      renewals[0]!.end(JSON.stringify({ leases: [HELD] }), () => response.end('{}'));
    }
  });

  await once(server.listen(socketPath), 'listening');
  const held: unknown[] = [];
  const link = new LeaseLink({
    options: { scope: 'quorate', lock: null },
    runner: new WorkloadRunner({
      clocks: HOST_CLOCKS,
      after: () => () => {},
      kind: 'command',
      graceMs: null,
      start: (lease) => {
        held.push(lease);
        throw new Error('the command must not start');
      },
      wasSentToAll: () => {},
      onStuck: () => {},
      onResult: () => {},
    }),
    withAgent: (work) => work({ socketPath }),
    onTimings: () => {},
    onWaiting: () => {},
  });

  const isOver = link.run().catch(() => {});
  onTestFinished(async () => {
    link.close();
    server.closeAllConnections();
    server.close();
    await isOver;
  });
  await once(server, 'again');
  expect(held).toEqual([]);
});
