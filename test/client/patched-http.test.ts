// Mocking libraries, proxies and tracers patch node:http for the whole process. These tests imitate
// their patches, while test/incidents/programs-packages.test.ts installs the real packages.

import http, { type RequestOptions } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startedAgent } from '../support/agents/in-process.ts';

const { request, ClientRequest } = http;

function patchHttp(replacements: object): void {
  Object.assign(http, replacements);
  syncBuiltinESMExports();
  onTestFinished(() => {
    Object.assign(http, { request, ClientRequest });
    syncBuiltinESMExports();
  });
}

function refuse(): never {
  throw new Error('no mock matches this request');
}

test('reaches the agent when `ClientRequest` is subclassed, as under nock', async () => {
  const { cluster } = await startedAgent();
  class Mocked extends ClientRequest {
    override end = refuse;
  }
  patchHttp({ request: refuse, ClientRequest: Mocked });
  expect((await cluster.members()).members).toHaveLength(1);
});

test('reaches the agent when `ClientRequest` is wrapped in a Proxy, as under msw', async () => {
  const { cluster } = await startedAgent();
  patchHttp({ request: refuse, ClientRequest: new Proxy(ClientRequest, { construct: refuse }) });
  expect((await cluster.members()).members).toHaveLength(1);
});

test('reaches the agent when requests are sent to a proxy, as under global-agent', async () => {
  const { cluster } = await startedAgent();
  const proxy = new http.Agent({ host: '127.0.0.1', port: 1 });
  patchHttp({ request: (options: RequestOptions) => request({ ...options, agent: proxy }) });
  expect((await cluster.members()).members).toHaveLength(1);
});

test('holds a lock without calling `http.request`, which OpenTelemetry traces', async () => {
  const { cluster } = await startedAgent();
  const traced = vi.fn(request);
  patchHttp({ request: traced });
  await cluster.locks.request('billing', () => {});
  expect(traced.mock.calls.length).toBe(0);
});
