// Answers of other members, which the agent forwards to HTTP clients and browsers.

import { expect, test } from 'vitest';
import { PeerMessages } from '../../src/agent/peers/peer-messages.ts';
import { PeerReads, type ReadAnswer } from '../../src/agent/peers/peer-reads.ts';
import { at } from '../../src/core/index.ts';
import type { SealedTransport } from '../../src/transport/index.ts';
import { memberView } from '../support/fake-agent.ts';

async function taken(answer: object): Promise<ReadAnswer | string> {
  const transport = {
    respond: () => {},
    request: (...[, , , , done]: Parameters<SealedTransport['request']>) =>
      done({ kind: 'answer', bytes: Buffer.from(JSON.stringify(answer)) }),
  };
  const messages = new PeerMessages({ transport, clock: { nowMs: () => at(0) }, logger: { warn: () => {} } });
  return new PeerReads(messages, () => memberView('n1') as never).ask(memberView('n2'), '/v1/status');
}

const SOUND = { status: 200, contentType: 'application/json; charset=utf-8', body: '{}' };

test('a valid answer of another member is forwarded', async () => {
  for (const answer of [
    SOUND,
    { ...SOUND, status: 404 },
    { status: 204, contentType: '', body: '' },
    { ...SOUND, contentType: 'text/plain; version=0.0.4' },
  ])
    expect(await taken(answer)).toEqual(answer);
});

test.each<[string, object]>([
  ['a status that no HTTP server can send', { ...SOUND, status: 1000 }],
  ['an informational status', { ...SOUND, status: 101 }],
  ['a redirect', { ...SOUND, status: 302 }],
  ['a header with a line break', { ...SOUND, contentType: 'text/plain\r\nSet-Cookie: a=b' }],
  ['a web page', { ...SOUND, contentType: 'text/html' }],
])('an answer with %s is refused when it arrives', async (_what, answer) => {
  expect(await taken(answer)).toBe('its answer cannot be read');
});
