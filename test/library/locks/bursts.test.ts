// What a program with many requests sends to a slow agent. The test decides when that answers.
//
// @module-tag slow

import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../src/library/index.ts';
import { PERMIT_COUNT } from '../../../src/library/locks/permits.ts';
import { temporaryDir } from '../../support/temporary.ts';
import { until } from '../../support/until.ts';

/**
 * Grants the locks that are named `free-…`. Any other name starts with the reason that it has to
 * wait. By default, the lease is so long that no timeout plays a part.
 */
async function scriptedAgent(leaseMs = 3_600_000) {
  const streams = new Map<string, ServerResponse>();
  const calls = { renew: [] as Socket[], ended: [] as Socket[] };
  const stalled = new Set<keyof typeof calls>();
  const unanswered: (() => void)[] = [];
  const terms = { remainingMs: leaseMs, leaseMs, stopMs: 1000, sessionNumber: 1, token: 1 };
  const send = (client: string, type: string, cause?: string): void =>
    void streams.get(client)!.write(`${JSON.stringify({ ...terms, client, type, cause })}\n`);

  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url!, 'http://q');
    if (pathname === '/v1/status') return void response.end('{}');
    if (pathname === '/v1/lease') {
      const name = searchParams.get('name')!;
      const [cause] = name.split('-');
      streams.set(name, response);
      return cause === 'free' ? send(name, 'grant') : send(name, 'wait', cause);
    }
    const kind = pathname === '/v1/lease/renew' ? 'renew' : 'ended';
    calls[kind].push(request.socket);
    const { clients = [] } = (await json(request)) as { clients?: string[] };
    const leases = clients.map((client) => ({ ...terms, client, type: 'renew' }));
    const answer = (): void => void response.end(JSON.stringify({ leases }));
    if (stalled.has(kind)) unanswered.push(answer);
    else answer();
  });
  const socketPath = join(temporaryDir(), 'socket');
  await once(server.listen(socketPath), 'listening');
  const cluster = connect({ socketPath });

  const resume = (): void => {
    stalled.clear();
    for (const answer of unanswered.splice(0)) answer();
  };
  onTestFinished(async () => {
    resume();
    await cluster.close();
    server.close().closeAllConnections();
  });
  /** Makes 40 requests, which hold their locks until the test is over. */
  const burst = (prefix: string): void => {
    for (let i = 0; i < 40; i++) void cluster.locks.hold(`${prefix}-${i}`, ({ lost }) => lost);
  };
  /** Makes enough round trips for anything that the program isn't holding back to arrive. */
  const settle = async (): Promise<void> => {
    for (let i = 0; i < 5; i++) await cluster.status();
  };
  const { locks } = cluster;
  return { locks, streams, calls, stalled, unanswered, send, resume, burst, settle };
}

test('a burst waits in the program until earlier requests have their locks', async () => {
  const { burst, settle, streams, send } = await scriptedAgent();
  burst('deciding');
  await settle();
  expect(streams.size).toBe(PERMIT_COUNT);

  send('deciding-2', 'grant');
  await until(() => streams.has(`deciding-${PERMIT_COUNT}`));
  await settle();
  expect(streams.size).toBe(PERMIT_COUNT + 1);
});

test('requests that wait for other holders do not hold up the rest', async () => {
  const { burst, locks } = await scriptedAgent();
  burst('taken');
  expect(await locks.request('free-lock', () => 'done')).toBe('done');
});

test('requests that are never decided do not hold up the rest forever', async () => {
  const { burst, streams } = await scriptedAgent(20);
  burst('deciding');
  await until(() => streams.size === 40);
});

test('a request that is canceled in the queue gives up its place', async () => {
  const { burst, settle, locks, streams, send } = await scriptedAgent();
  for (let i = 0; i < PERMIT_COUNT; i++) void locks.hold(`deciding-${i}`, ({ lost }) => lost);
  await settle();
  const canceled = locks.acquire('free-lock', { signal: AbortSignal.timeout(1) });
  await expect(canceled).rejects.toMatchObject({ code: 'timeout' });
  burst('taken');
  send('deciding-0', 'grant');
  await until(() => streams.has('taken-39'));
  expect(streams.has('free-lock')).toBe(false);
});

test('a burst of releases is queued too', async () => {
  const { locks, settle, stalled, calls, resume } = await scriptedAgent();
  const held = await Promise.all(Array.from({ length: 20 }, (_, i) => locks.acquire(`free-${i}`)));
  stalled.add('ended');
  const released = held.map((lock) => lock.release());
  await settle();
  expect(calls.ended).toHaveLength(PERMIT_COUNT);
  resume();
  await Promise.all(released);
  expect(calls.ended).toHaveLength(20);
});

test('a release does not wait for requests', async () => {
  const { locks, burst, settle, calls } = await scriptedAgent();
  const lock = await locks.acquire('free-lock');
  burst('deciding');
  await settle();
  void lock.release();
  await until(() => calls.ended.length === 1);
});

test('a release does not hang up on an agent that takes a second to answer', async () => {
  const { locks, stalled } = await scriptedAgent();
  const lock = await locks.acquire('free-lock');
  stalled.add('ended');
  expect(await Promise.race([lock.release(), sleep(1000, 'waiting')])).toBe('waiting');
});

test('a burst does not take the connection that renewals use', async () => {
  const { locks, burst, streams, calls } = await scriptedAgent();
  await using _lock = await locks.acquire('free-lock');
  burst('taken');
  await until(() => streams.size === 41);
  expect([...streams.values()].some(({ socket }) => socket === calls.renew[0])).toBe(false);
});

test('renewals do not open a second connection while the agent is slow to answer', async () => {
  const { locks, settle, stalled, unanswered, calls, resume } = await scriptedAgent();
  stalled.add('renew');
  const first = locks.request('free-1', () => {});
  await until(() => unanswered.length === 1);
  const second = locks.request('free-2', () => {});
  await settle();
  resume();
  await Promise.all([first, second]);
  expect(new Set(calls.renew).size).toBe(1);
});
