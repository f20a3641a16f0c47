// The routes for services that run on all hosts. Only the supervisor of services uses them.

import { expect, test } from 'vitest';
import type { SharedWrite } from '../../src/agent/index.ts';
import { serve } from '../support/api-server.ts';
import { fakeAgent, heldLease, leasedView } from '../support/fake-agent.ts';

async function served({ isUndecided = false } = {}) {
  const told: unknown[] = [];
  const lease = heldLease();
  const agent = fakeAgent({
    view: leasedView(lease),
    handle: {
      standby: {
        keys: {
          read: () =>
            isUndecided
              ? null
              : { version: 9, leader: { host: 'n1', address: '10.0.0.1', token: 7 }, keys: { sync: { version: 5, value: 'a' } } },
          write: async (write: SharedWrite) => {
            told.push(write);
            return write.ifVersion === 4
              ? { kind: 'refused', code: 'conflict', message: 'sync has version 5 now' }
              : { kind: 'done', version: 10 };
          },
        },
        values: {
          read: () => [{ host: 'n2', state: 'failed', value: 'b', ageMs: 5 }],
          tell: (...all: unknown[]) => void told.push(all),
        },
      },
    },
  });
  const { client } = await serve(agent);
  const ask = async (method: string, path: string, body?: object) => {
    const answer = await client.request(method, path, body);
    return [answer.status, JSON.parse(answer.body)];
  };
  return { told, lease, ask };
}

test('a read has the leader and the keys of one version', async () => {
  const { ask, lease } = await served();
  const state = {
    ...{ version: 9, host: 'n1', leader: { host: 'n1', address: '10.0.0.1', token: 7 }, keys: { sync: { version: 5, value: 'a' } } },
    ...{ members: [{ host: 'n2', state: 'failed', value: 'b', ageMs: 5 }] },
  };
  expect(await ask('GET', '/v1/standby/main')).toEqual([200, state]);
  lease.remainingMs = 0;
  expect(await ask('GET', '/v1/standby/main')).toMatchObject([503, { code: 'not-quorate' }]);
});

test('a read waits for the end of an undecided write', async () => {
  const { ask } = await served({ isUndecided: true });
  expect(await ask('GET', '/v1/standby/main')).toMatchObject([503, { code: 'not-confirmed' }]);
});

test('a write is passed on, and answered with the new version or the reason', async () => {
  const { ask, told } = await served();
  const write = { name: 'main', key: 'sync', value: 'x' };
  expect(await ask('POST', '/v1/standby/write', { ...write, if: 5 })).toEqual([200, { version: 10 }]);
  expect(await ask('POST', '/v1/standby/write', { ...write, value: null })).toEqual([200, { version: 10 }]);
  expect(await ask('POST', '/v1/standby/write', { ...write, if: 4 })).toMatchObject([409, { code: 'conflict' }]);
  expect(told).toMatchObject([{ ifVersion: 5 }, { value: null, ifVersion: null }, { ifVersion: 4 }]);
});

test('a value for the other hosts is passed on', async () => {
  const { ask, told } = await served();
  expect(await ask('POST', '/v1/standby/tell', { name: 'main', value: 'x' })).toEqual([200, { done: true }]);
  expect(told).toEqual([['main', 'x']]);
});

test.each([
  ['write', { key: 'a.b', value: 'x' }, 'key has a wrong value: "a.b"'],
  ['write', { key: 'sync', value: 'é' }, 'value has a wrong value'],
  ['write', { key: 'sync' }, 'value is missing'],
  ['write', { key: 'sync', value: 'x', if: -1 }, 'if has a wrong value: -1'],
  ['write', { key: 'sync', value: 'x', name: 'a b' }, 'name has a wrong value'],
  ['tell', { value: 'x'.repeat(8193) }, 'value has a wrong value'],
  ['tell', {}, 'value is missing'],
])('%s with %j is refused', async (what, body, reason) => {
  const { ask, told } = await served();
  expect(await ask('POST', `/v1/standby/${what}`, { name: 'main', ...body })).toMatchObject([
    400,
    { detail: expect.stringContaining(reason) },
  ]);
  expect(told).toEqual([]);
});
