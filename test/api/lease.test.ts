// Leases over a real socket: the stream, confirmations, and reports that a command has ended.

import { describe, expect, test } from 'vitest';
import { Services } from '../../src/agent/own-services.ts';
import type { LeaseLineJson, ProblemJson } from '../../src/contract.ts';
import { PROGRAM_REQUESTS } from '../../src/core/index.ts';
import { eventually, raw, serve } from '../support/api-server.ts';
import { type FakeLease, fakeAgent, heldLease, leasedView } from '../support/fake-agent.ts';
import { noteAbout } from '../support/records.ts';
import { serviceJson } from '../support/services.ts';

async function leased(over: Partial<FakeLease> = {}) {
  const lease = heldLease(over);
  const agent = fakeAgent({ view: leasedView(lease) });
  return { lease, agent, ...(await serve(agent)) };
}

type Served = Awaited<ReturnType<typeof leased>>;

function follow({ client }: Served, scope: 'quorate' | 'leader' = 'quorate', id: string | null = null) {
  const lines: LeaseLineJson[] = [];
  const stop = new AbortController();
  const ended = (async () => {
    for await (const line of client.lease(scope, id, stop.signal, { reports: true })) lines.push(line);
  })();
  return { lines, ended, stop: () => stop.abort(), types: () => lines.map(({ type }) => type) };
}

const ask = async ({ client }: Served, verb: 'renew' | 'ended', id: string): Promise<unknown> =>
  JSON.parse((await client.request('POST', `/v1/lease/${verb}`, { client: id })).body);

describe('GET /v1/lease', () => {
  test('grants a lease immediately if there is one, and revokes it later', async () => {
    const served = await leased();
    const stream = follow(served, 'leader');
    await eventually(() => stream.lines.length > 0);
    expect(stream.lines[0]).toEqual({
      type: 'grant',
      client: 'c1',
      remainingMs: 2710,
      fenceMs: 3000,
      stopMs: 1000,
      node: 'n1',
      sessionNumber: 1_790_000_000_000,
      token: 12,
    });
    served.lease.remainingMs = 0;
    served.lease.standing = 'fenced';
    served.agent.leases.look();
    await eventually(() => stream.types().includes('revoke'));
    expect(stream.lines.at(-1)).toMatchObject({ type: 'revoke', remainingMs: 0, reason: 'n1 is not quorate: fenced' });
    stream.stop();
    await stream.ended;
  });

  test('ends when the agent stops', async () => {
    const served = await leased();
    const stream = follow(served);
    await eventually(() => stream.lines.length > 0);
    await served.server.close();
    await stream.ended;
  });

  test.each([
    ['/v1/lease', 400, 'invalid-query'],
    ['/v1/lease?for=ever', 400, 'invalid-query'],
    ['/v1/lease?for=quorate&reports=maybe', 400, 'invalid-query'],
    ['/v1/lease?for=quorate&since=1', 400, 'unknown-parameter'],
  ])('%s is %i', async (target, status, code) => {
    const { client } = await leased();
    const response = await client.request('GET', target);
    expect([response.status, (JSON.parse(response.body) as ProblemJson).code]).toEqual([status, code]);
  });

  test('answers HEAD immediately', async () => {
    const { path, agent } = await leased();
    const answer = await raw(path, 'HEAD /v1/lease?for=quorate HTTP/1.1\r\nHost: q\r\nConnection: close\r\n\r\n').closed();
    expect(answer).toMatch(/^HTTP\/1\.1 200 /);
    expect(agent.leases.count).toBe(0);
  });
});

describe('POST /v1/lease/renew', () => {
  test('returns the remaining lease', async () => {
    const served = await leased();
    const stream = follow(served);
    await eventually(() => stream.lines.length > 0);
    served.lease.remainingMs = 1234.5;
    expect(await ask(served, 'renew', 'c1')).toMatchObject({ type: 'renew', remainingMs: 1234 });
    served.lease.remainingMs = 0;
    expect(await ask(served, 'renew', 'c1')).toMatchObject({ type: 'revoke', remainingMs: 0 });
    stream.stop();
  });

  test('renews several leases at once', async () => {
    const served = await leased();
    const stream = follow(served);
    await eventually(() => stream.lines.length > 0);
    const { status, body } = await served.client.request('POST', '/v1/lease/renew', { clients: ['c9', 'c1'] });
    expect([status, JSON.parse(body)]).toMatchObject([200, { leases: [null, { type: 'renew', client: 'c1' }] }]);
    stream.stop();
  });

  test('returns 404 for an unknown client', async () => {
    expect(await ask(await leased(), 'renew', 'c9')).toMatchObject({ status: 404, code: 'no-such-client' });
    expect(await ask(await leased(), 'ended', 'c9')).toMatchObject({ status: 404, code: 'no-such-client' });
  });
});

describe('POST /v1/confirm', () => {
  test('returns 200 if a majority answered', async () => {
    const { client, agent } = await leased();
    expect((await client.request('POST', '/v1/confirm')).status).toBe(200);
    expect(agent.commands).toEqual([{ kind: 'confirm' }]);
  });

  test('returns 503 if no majority answered, or if the lease has ended', async () => {
    const agent = fakeAgent({
      view: leasedView(heldLease()),
      answer: () => ({ kind: 'refused', code: 'not-confirmed', message: 'only 1 of 5 voters answered' }),
    });
    const { client } = await serve(agent);
    expect((await client.request('POST', '/v1/confirm')).status).toBe(503);
    const late = await leased({ remainingMs: 0 });
    expect((await late.client.request('POST', '/v1/confirm')).status).toBe(503);
  });
});

test.each([
  [0, 'begun', /^the job with the lock backup has already run in this period, which began at /],
  // Without this message, nobody would notice for months that the job no longer runs.
  [24, 'untimely', /^the last run of the job with the lock backup was at .*, which is in the future$/],
])('whoever wants to begin what was begun for %i hours later is told so: %s', async (hours, cause, reason) => {
  const atS = Math.floor(Date.now() / 1000);
  const lastS = atS + 3600 * hours;
  const last = noteAbout('period', 'backup', { value: '3600', token: 12, sinceS: lastS });
  const agent = fakeAgent({ view: { ...leasedView(heldLease()), notes: () => [last] } });
  const { client } = await serve(agent);
  const lock = { name: 'backup', slots: 1, priority: 0, once: { everyS: 3600, atS } };
  const { value } = await client.lease('lock', null, new AbortController().signal, { lock }).next();
  expect(value).toMatchObject({ type: 'wait', cause, reason: expect.stringMatching(reason) });
});

describe('a program that may only hold locks', () => {
  async function holding() {
    const held = { request: PROGRAM_REQUESTS + 1, lock: 'web', slot: 1, token: 7, mustEnd: false };
    const services = new Services({ clock: { nowMs: () => 0 as never } });
    const view = { ...leasedView(heldLease({ remainingMs: 60_000 })), held: () => [held] };
    const { path } = await serve(fakeAgent({ view, handle: { services } }), { access: 'locks' });
    const stream = raw(path, 'GET /v1/lease?for=lock&name=web&end=3600000 HTTP/1.1\r\nHost: q\r\n\r\n');
    await stream.until((text) => text.includes('"grant"'));
    return { held, services, stream };
  }

  // In the first moments after a restart, the agent does not know its services. The program then kept the lock from all hosts.
  test('loses a lock that belongs to a service', async () => {
    const { services, stream } = await holding();
    services.report([serviceJson()]);
    expect(await stream.until((text) => text.includes('"revoke"'))).toContain('the lock web belongs to a service');
  });

  test('cannot delay the end of the agent for an hour', async () => {
    const { held, stream } = await holding();
    held.mustEnd = true;
    const text = await stream.until((received) => received.includes('"mustEnd"'));
    expect(Number(/"remainingMs":(\d+)[^\n]*"mustEnd"/.exec(text)?.[1])).toBeLessThanOrEqual(10_000);
  });
});
