// The server disconnects a client that pipelines. It must never do that to a client that sends its
// next request the instant that an answer ends.

import { once } from 'node:events';
import { Socket } from 'node:net';
import { Worker } from 'node:worker_threads';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { serve } from '../support/fakes/api-server.ts';
import { fakeAgent } from '../support/fakes/fake-agent.ts';
import { memberView } from '../support/fakes/fake-view.ts';

const EAGER_CLIENT = new URL('eager-client.mjs', import.meta.url);
const FORGET = 'POST /v1/forget HTTP/1.1\r\n';

interface Exchange {
  readonly request: string;
  readonly bodyAfterContinue?: string;
}

const EXCHANGES: Record<string, Exchange & { status: number }> = {
  'a short answer': { request: 'GET /v1/leader HTTP/1.1\r\n\r\n', status: 200 },
  "an answer that exceeds the kernel's buffer": {
    request: 'GET /v1/members HTTP/1.1\r\n\r\n',
    status: 200,
  },
  'a stream that ends': { request: 'GET /v1/events?follow=false HTTP/1.1\r\n\r\n', status: 200 },
  'an error': { request: 'GET /nowhere HTTP/1.1\r\n\r\n', status: 404 },
  'an error that comes before the end of the body': {
    request: `${FORGET}Content-Length: 200000\r\n\r\n${' '.repeat(200_000)}`,
    status: 413,
  },
  HEAD: { request: 'HEAD /v1/members HTTP/1.1\r\n\r\n', status: 200 },
  'HEAD of a stream': { request: 'HEAD /v1/events HTTP/1.1\r\n\r\n', status: 200 },
  '100 Continue': {
    request: `${FORGET}Expect: 100-continue\r\nContent-Length: 13\r\n\r\n`,
    bodyAfterContinue: '{"name":"n2"}',
    status: 200,
  },
};

/** Repeats an exchange on one connection, and returns the status of each answer. */
async function repeatEagerly(exchange: Exchange, count: number): Promise<number[]> {
  const members = Array.from({ length: 2000 }, (_, i) => memberView(`n${i + 1}`));
  const { path } = await serve(fakeAgent({ members }));
  const worker = new Worker(EAGER_CLIENT, { workerData: { path, exchange, count } });
  onTestFinished(async () => void (await worker.terminate()));
  const [statuses] = await once(worker, 'message');
  return statuses;
}

describe.each(Object.entries(EXCHANGES))('the request after %s', (_, { status, ...exchange }) => {
  test('is answered', async () => {
    expect(await repeatEagerly(exchange, 100)).toEqual(Array(100).fill(status));
  });

  test('is answered even if Node is late to report that our write is done', async () => {
    const { write } = Socket.prototype;
    const spy = vi.spyOn(Socket.prototype, 'write');
    spy.mockImplementation(function (this: Socket, chunk, done: unknown, ...rest) {
      const late = typeof done === 'function' ? () => setTimeout(() => done(), 10) : done;
      return Reflect.apply(write, this, [chunk, late, ...rest]);
    });
    onTestFinished(() => spy.mockRestore());

    expect(await repeatEagerly(exchange, 5)).toEqual(Array(5).fill(status));
  });
});
