// Malformed JSON from peers. test/e2e/odd-messages.test.ts covers mutations of real messages.

import { describe, expect, test } from 'vitest';
import { KEYS_CHANNEL } from '../../../src/agent/peers/channels.ts';
import {
  answered,
  failed,
  PeerMessages,
  type PeerMessagesDependencies,
} from '../../../src/agent/peers/peer-messages.ts';
import { PeerReads } from '../../../src/agent/peers/peer-reads.ts';
import type { OnRequest } from '../../../src/network/transport/index.ts';
import { address, asMonotonic } from '../../../src/quorum/index.ts';
import { CHANNELS } from '../../support/data/channels.ts';
import { fakeAgent } from '../../support/fakes/fake-agent.ts';
import { memberView } from '../../support/fakes/fake-view.ts';

const DEEP = Buffer.from(
  '{"status":'.concat('['.repeat(1e5), ']'.repeat(1e5), ',"contentType":"","body":""}'),
);

/** Answers every outgoing request with `bytes`. `requests` collects the incoming handlers. */
function answeredWith(bytes: Uint8Array) {
  const requests: OnRequest[] = [];
  const transport: PeerMessagesDependencies['transport'] = {
    respond: (_, onRequest) => {
      requests.push(onRequest);
    },
    request: (_channel, _to, _packet, _timeoutMs, done) => done({ kind: 'answer', bytes }),
  };
  return {
    requests,
    messages: new PeerMessages({
      transport,
      clock: { nowMs: () => asMonotonic(0) },
      logger: { warn: () => {} },
    }),
  };
}

test('deeply nested JSON is dropped, in requests and in answers', () => {
  const { messages, requests } = answeredWith(DEEP);
  const answers: unknown[] = [];
  for (const channel of Object.values(CHANNELS)) {
    messages.respond(channel, () => {
      answers.push('request');
    });
    messages.request(channel, address('10.0.0.2:7946'), {}, 1000, (answer) => answers.push(answer));
  }
  for (const onRequest of requests) onRequest(DEEP, () => {}, 0, address('10.0.0.2:7946'));
  const count = Object.keys(CHANNELS).length;
  expect(answers).toEqual(Array(count).fill(failed('its answer cannot be read')));
  expect([...messages.dropped]).toEqual([['peer-message-invalid', 2 * count]]);
});

test.each([
  [answered({ key: null }), '{"key":null}'],
  [failed('it is busy'), '"it is busy"'],
])('the result %j travels as %s, as older agents expect', async (result, json) => {
  const peer = address('10.0.0.2:7946');
  const { clusterId, id } = fakeAgent().view;
  const request = { cluster: clusterId!, member: id, offers: null, wants: null };
  const { messages, requests } = answeredWith(Buffer.from(json));
  messages.respond(KEYS_CHANNEL, (_, reply) => reply(result));
  const sent: string[] = [];
  const packet = Buffer.from(JSON.stringify(request));
  requests[0]!(packet, (bytes) => sent.push(Buffer.from(bytes).toString()), 0, peer);
  expect(sent).toEqual([json]);
  expect(await messages.requestAsync(KEYS_CHANNEL, peer, request, 1000)).toEqual(result);
});

describe('the answer to a read, which the agent forwards to HTTP clients and browsers,', () => {
  const VALID = { status: 200, contentType: 'application/json; charset=utf-8', body: '{}' };
  const read = (answer: object) => {
    const { messages } = answeredWith(Buffer.from(JSON.stringify(answer)));
    return new PeerReads(messages, () => fakeAgent().view).read(memberView('n2'), '/v1/status');
  };

  test.each([
    {},
    { status: 404 },
    { status: 204, contentType: '', body: '' },
    { contentType: 'text/plain; version=0.0.4' },
  ])('is accepted with %j', async (change) =>
    expect(await read({ ...VALID, ...change })).toEqual(answered({ ...VALID, ...change })),
  );

  test.each<[string, object]>([
    ['a status that no HTTP server can send', { status: 1000 }],
    ['an informational status', { status: 101 }],
    ['a redirect', { status: 302 }],
    ['a header with a line break', { contentType: 'text/plain\r\nSet-Cookie: a=b' }],
    ['a web page', { contentType: 'text/html' }],
  ])('is refused with %s', async (_what, change) => {
    expect(await read({ ...VALID, ...change })).toEqual(failed('its answer cannot be read'));
  });
});
