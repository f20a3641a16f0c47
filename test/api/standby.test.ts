// The routes for services that run on every host. Only the supervisor uses them.

import { expect, test } from 'vitest';
import type { AgentHandle } from '../../src/agent/index.ts';
import { serve } from '../support/api-server.ts';
import { fakeAgent, heldLease, leasedView } from '../support/fake-agent.ts';

const SHARED = {
  version: 9,
  leader: { host: 'n1', address: '10.0.0.1', token: 7 },
  keys: { sync: { version: 5, value: 'a' } },
};
const MEMBERS = [{ host: 'n2', state: 'failed', value: 'b', ageMs: 5 }] as const;

/** `shared` is null while a write is undecided. `calls` records what reaches the agent. */
async function serveStandby(shared: typeof SHARED | null = SHARED) {
  const calls: unknown[] = [];
  const lease = heldLease();
  const write: AgentHandle['standby']['keys']['write'] = async (write) => {
    calls.push(write);
    return write.ifVersion === 4
      ? { kind: 'refused', code: 'conflict', message: 'sync has version 5 now' }
      : { kind: 'done', version: 10 };
  };
  const standby = {
    keys: { read: () => shared, write },
    values: {
      read: () => MEMBERS,
      publish: async (...all: unknown[]) => {
        calls.push(all);
        return { kind: 'done' } as const;
      },
    },
  };
  const { requestJson } = await serve(fakeAgent({ view: leasedView(lease), handle: { standby } }));
  return { calls, lease, send: requestJson };
}

test('a read has the leader and the keys of one version', async () => {
  const { send, lease } = await serveStandby();
  expect(await send('GET /v1/standby/main')).toEqual({
    status: 200,
    host: 'n1',
    ...SHARED,
    members: MEMBERS,
  });
  lease.remainingMs = 0;
  expect(await send('GET /v1/standby/main')).toMatchObject({ status: 503, code: 'not-quorate' });
});

test('a read waits for the end of an undecided write', async () => {
  const { send } = await serveStandby(null);
  expect(await send('GET /v1/standby/main')).toMatchObject({ status: 503, code: 'not-confirmed' });
});

test('a write is passed on, and answered with the new version or the reason', async () => {
  const { send, calls } = await serveStandby();
  const write = { name: 'main', key: 'sync', value: 'x' };
  expect(await send('POST /v1/standby/write', { ...write, if: 5 })).toEqual({
    status: 200,
    version: 10,
  });
  expect(await send('POST /v1/standby/write', { ...write, value: null })).toEqual({
    status: 200,
    version: 10,
  });
  expect(await send('POST /v1/standby/write', { ...write, if: 4 })).toMatchObject({
    status: 409,
    code: 'conflict',
  });
  expect(calls).toMatchObject([
    { ifVersion: 5 },
    { value: null, ifVersion: null },
    { ifVersion: 4 },
  ]);
});

test('a value for the other hosts is passed on', async () => {
  const { send, calls } = await serveStandby();
  expect(await send('POST /v1/standby/publish', { name: 'main', value: 'x' })).toEqual({
    status: 200,
    done: true,
  });
  expect(calls).toEqual([['main', 'x']]);
});

test.each([
  ['write', { key: 'a.b', value: 'x' }, 'key has an invalid value: "a.b"'],
  ['write', { key: 'sync', value: 'é' }, 'value has an invalid value'],
  ['write', { key: 'sync' }, 'value is missing'],
  ['write', { key: 'sync', value: 'x', if: -1 }, 'if has an invalid value: -1'],
  ['write', { key: 'sync', value: 'x', name: 'a b' }, 'name has an invalid value'],
  ['publish', { value: 'x'.repeat(8193) }, 'value has an invalid value'],
  ['publish', {}, 'value is missing'],
])('%s with %j is refused', async (what, body, reason) => {
  const { send, calls } = await serveStandby();
  const answer = await send(`POST /v1/standby/${what}`, { name: 'main', ...body });
  expect(answer).toMatchObject({ status: 400, detail: expect.stringContaining(reason) });
  expect(calls).toEqual([]);
});
