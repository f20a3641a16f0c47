// Requests that change something: what reaches the agent, what is rejected before, and the errors.

import { describe, expect, test } from 'vitest';
import type { Cut } from '../../src/agent/network/partition.ts';
import { OperationalError } from '../../src/base/errors.ts';
import type { ProblemJson } from '../../src/contract.ts';
import { address, type CommandResult, TOPICS } from '../../src/core/index.ts';
import { raw, serve } from '../support/api-server.ts';
import { fakeAgent, memberView } from '../support/fake-agent.ts';
import { noteAbout } from '../support/records.ts';

const note = (topic: string, name: string, value: string | null, by: string) => ({ kind: 'note', note: { topic, name, value, by } });

test.each([
  ['/v1/leave', undefined, { kind: 'leave' }],
  ['/v1/leave', {}, { kind: 'leave' }],
  ['/v1/forget', { name: 'n2' }, { kind: 'forget', name: 'n2' }],
  ['/v1/voters', { add: 'n4' }, { kind: 'voters', add: 'n4' }],
  ['/v1/voters', { remove: 'n2' }, { kind: 'voters', remove: 'n2' }],
  ['/v1/locks/stop', { name: 'a', by: 'anna on n2' }, note('stopped', 'a', '', 'anna on n2')],
  ['/v1/locks/start', { name: 'a' }, note('stopped', 'a', null, '')],
  ['/v1/drain', { name: 'n2', reason: 'new disk', by: 'anna on n1' }, note('drained', 'n2', 'new disk', 'anna on n1')],
  ['/v1/services/remove', { name: 'web', by: 'anna on n1' }, note('stopped', 'web', 'removed', 'anna on n1')],
  ['/v1/undrain', { name: 'n2' }, note('drained', 'n2', null, '')],
  ['/v1/recover', { lost: ['n2', 'n3'] }, { kind: 'recover', lost: ['n2', 'n3'] }],
])('POST %s with %j reaches the agent', async (path, body, command) => {
  const agent = fakeAgent();
  const { client } = await serve(agent);
  const response = await client.request('POST', path, body);
  expect(response.status).toBe(200);
  expect(JSON.parse(response.body)).toEqual({ done: true });
  expect(response.headers.get('content-length')).toBe(String(response.body.length));
  expect(agent.commands).toEqual([command]);
});

test.each([
  [{ drop: ['n2', 'n3'] }, ['n2', 'n3'], ['n2', 'n3']],
  [{ dropIn: ['n2'] }, ['n2'], []],
  [{ drop: ['n2'], dropOut: ['n2', 'n3'] }, ['n2'], ['n2', 'n3']],
  [{ drop: [] }, [], []],
])('POST /v1/dev/partition with %j drops the packets of these members', async (body, dropIn, dropOut) => {
  const cuts: Cut[] = [];
  const members = ['n1', 'n2', 'n3'].map((name, i) => memberView(name, { address: address(`10.0.0.${i + 1}:7946`) }));
  const { client } = await serve(fakeAgent({ members, handle: { partition: { cut: (cut) => cuts.push(cut) } } }));
  const addressesOf = (names: readonly string[]) => new Set(names.map((name) => members.find((one) => one.name === name)!.address));
  const response = await client.request('POST', '/v1/dev/partition', body);
  expect(JSON.parse(response.body)).toEqual({ dropIn, dropOut });
  expect(cuts).toEqual([{ dropIn: addressesOf(dropIn), dropOut: addressesOf(dropOut) }]);
  expect((await client.request('POST', '/v1/dev/partition', { drop: ['n7'] })).status).toBe(404);
  expect(cuts).toHaveLength(1);
});

test('the holder of a lock cannot undo the choice of an operator for the data of another host (R9)', async () => {
  let chosen = noteAbout('data', 'kuma', { value: 'n2' });
  const agent = fakeAgent({ view: { notes: () => [chosen], record: { version: 9, voters: [] } as never } });
  const { client } = await serve(agent);
  const write = async (body: object) => (await client.request('POST', '/v1/services/data', { name: 'kuma', ...body })).status;
  expect([await write({ hosts: ['n1'], token: 8 }), await write({ hosts: [], token: 8 }), await write({ hosts: [] })]).toEqual([
    409, 409, 400,
  ]);
  expect(await write({ hosts: ['n1'], by: 'anna' })).toBe(200);
  chosen = { ...chosen, value: 'n1' };
  expect(await write({ hosts: ['n1', 'n2'], token: 8 })).toBe(200);
  // A choice that this agent does not know yet has a later version, and makes the change void.
  expect(agent.commands).toMatchObject([
    { note: { topic: 'data', value: 'n1', by: 'anna', token: 0 } },
    { note: { topic: 'data', value: 'n1 n2', by: '', token: 8 }, seenVersion: 9 },
  ]);
});

test('a POST with no Content-Length and no body is accepted', async () => {
  const agent = fakeAgent();
  const { path } = await serve(agent);
  const answer = await raw(path, 'POST /v1/leave HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n').closed();
  expect(answer).toMatch(/^HTTP\/1\.1 200 /);
  expect(agent.commands).toEqual([{ kind: 'leave' }]);
});

test('a chunked body is read like any other', async () => {
  const agent = fakeAgent();
  const { path } = await serve(agent);
  const head = 'POST /v1/forget HTTP/1.1\r\nHost: q\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n';
  expect(await raw(path, `${head}8\r\n{"name":\r\n5\r\n"n2"}\r\n0\r\n\r\n`).closed()).toMatch(/^HTTP\/1\.1 200 /);
  expect(agent.commands).toEqual([{ kind: 'forget', name: 'n2' }]);
});

describe('a body with a wrong format gets 400, and changes nothing', () => {
  test.each([
    ['POST', '/v1/forget', '{"name":"n2"', 'invalid-json', 'JSON'],
    ['POST', '/v1/forget', '["n2"]', 'invalid-body', 'object'],
    ['POST', '/v1/forget', 'null', 'invalid-body', 'object'],
    ['POST', '/v1/leave', '{"force":true}', 'unknown-key', 'send no body'],
    ['POST', '/v1/forget', '{}', 'invalid-body', '{"name":"n2"}'],
    ['POST', '/v1/forget', '{"name":7}', 'invalid-body', '{"name":"n2"}'],
    ['POST', '/v1/forget', '{"__proto__":{"name":"n2"}}', 'unknown-key', 'name'],
    [
      'POST',
      '/v1/drain',
      JSON.stringify({ name: 'n2', by: 'anna', reason: 'x'.repeat(TOPICS.drained.bytesMax + 1) }),
      'invalid-body',
      '"reason":"new disk"',
    ],
    ['POST', '/v1/locks/stop', '{"name":"a"}', 'invalid-body', '"by":"anna on h1"'],
    ['POST', '/v1/locks/stop', '{"name":"a b","by":"anna"}', 'invalid-body', 'up to 64 letters'],
    ['POST', '/v1/locks/stop', JSON.stringify({ name: 'a', by: 'ä'.repeat(33) }), 'invalid-body', 'anna'],
    ...['{}', '{"lost":"n2"}', '{"lost":[1]}'].map((body) => ['POST', '/v1/recover', body, 'invalid-body', 'lost for good']),
    ...['{}', '{"add":"a","remove":"b"}', '{"add":""}'].map((body) => ['POST', '/v1/voters', body, 'invalid-body', '{"add":"n4"}']),
    ['POST', '/v1/dev/partition', '{}', 'invalid-body', '{"drop":[]} heals'],
    ['POST', '/v1/dev/partition', '{"drop":"n2"}', 'invalid-body', 'heals'],
    ['POST', '/v1/dev/partition', '{"dropin":[]}', 'unknown-key', 'did you mean dropIn?'],
  ])('%s %s %s', async (method, path, body, code, hint) => {
    const agent = fakeAgent();
    const { path: socket } = await serve(agent);
    const head = `${method} ${path} HTTP/1.1\r\nHost: q\r\nConnection: close\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n`;
    const answer = await raw(socket, head + body).closed();
    expect(answer).toMatch(/^HTTP\/1\.1 400 /);
    const problem = JSON.parse(answer.slice(answer.indexOf('\r\n\r\n'))) as ProblemJson;
    expect(problem.code).toBe(code);
    expect(`${problem.detail} ${problem.hint}`).toContain(hint);
    expect(agent.commands).toEqual([]);
  });

  test('with invalid UTF-8', async () => {
    const { path } = await serve(fakeAgent());
    const connection = raw(path, 'POST /v1/forget HTTP/1.1\r\nHost: q\r\nConnection: close\r\nContent-Length: 3\r\n\r\n');
    connection.socket.write(Buffer.from([0x22, 0xff, 0x22]));
    expect(await connection.closed()).toMatch(/^HTTP\/1\.1 400 [\s\S]*UTF-8/);
  });
});

describe('a request that the agent rejects', () => {
  test.each([
    ['no-such-member', 404],
    ['member-alive', 409],
    ['is-self', 409],
    ['invalid', 400],
    ['leaving', 409],
    ['unreachable', 504],
    ['would-lose-quorum', 409],
    ['voters-full', 409],
  ] as const)('%s is %i with the agent’s own words', async (code, status) => {
    const refusal: CommandResult = { kind: 'refused', code, message: 'because of it' };
    const { client } = await serve(fakeAgent({ answer: () => refusal }));
    const response = await client.request('POST', '/v1/forget', { name: 'n2' });
    expect(response.status).toBe(status);
    expect(JSON.parse(response.body)).toMatchObject({ status, code, detail: 'because of it' });
  });

  // It said `quorate leave`, which cannot succeed without a majority.
  test('to recover without a voter that answers says to stop it', async () => {
    const refusal: CommandResult = { kind: 'refused', code: 'member-alive', message: 'n2 is not lost' };
    const { client } = await serve(fakeAgent({ answer: () => refusal }));
    const response = await client.request('POST', '/v1/recover', { lost: ['n2'] });
    expect(JSON.parse(response.body)).toMatchObject({ status: 409, hint: expect.stringContaining('stop its agent') });
  });

  test('to add too many voters gets a hint', async () => {
    const refusal: CommandResult = { kind: 'refused', code: 'voters-full', message: '3 vote already' };
    const { client } = await serve(fakeAgent({ answer: () => refusal }));
    const { body } = await client.request('POST', '/v1/voters', { add: 'n4' });
    expect(JSON.parse(body)).toMatchObject({
      detail: '3 vote already',
      hint: 'remove another voter first: quorate voters remove NAME',
    });
  });

  test('because of a system error gets 500 with code and hint', async () => {
    const answer = (): never => {
      throw new OperationalError('state-unwritable', 'the disk is full', 'make room');
    };
    const { client } = await serve(fakeAgent({ answer }));
    const response = await client.request('POST', '/v1/leave');
    expect(response.status).toBe(500);
    expect(JSON.parse(response.body)).toMatchObject({ code: 'state-unwritable', detail: 'the disk is full', hint: 'make room' });
  });

  test('to simulate a partition gets 403 without --dev', async () => {
    const agent = fakeAgent({ handle: { partition: null } });
    const { client } = await serve(agent);
    const response = await client.request('POST', '/v1/dev/partition', { drop: ['n2'] });
    expect(response.status).toBe(403);
    expect(JSON.parse(response.body)).toMatchObject({ code: 'dev-only' });
    expect(agent.commands).toEqual([]);
  });
});

describe('the read-only socket', () => {
  test('rejects everything except GET and HEAD', async () => {
    const agent = fakeAgent();
    const { client, path } = await serve(agent, { access: 'read-only' });
    expect((await client.request('GET', '/v1/members')).status).toBe(200);
    expect((await client.request('HEAD', '/v1/members')).status).toBe(200);
    for (const [method, target] of [
      ['POST', '/v1/leave'],
      ['PUT', '/v1/services'],
    ] as const) {
      const response = await client.request(method, target, {});
      expect(response.status).toBe(403);
      expect(JSON.parse(response.body)).toMatchObject({ code: 'read-only', detail: `${path} answers GET and HEAD only` });
    }
    expect((await client.request('DELETE', '/v1/members', {})).status).toBe(405);
    expect((await client.request('POST', '/nowhere', {})).status).toBe(404);
    expect(agent.commands).toEqual([]);
  });
});
