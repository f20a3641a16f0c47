// Connection tests that another agent can request from this one.

import { expect, test } from 'vitest';
import { Probes, type ProbesParts } from '../../src/agent/peers/connection-tests.ts';
import { address } from '../../src/core/index.ts';
import type { OnRequest, SealedTransport } from '../../src/transport/index.ts';
import { messagesOver } from '../support/peer-messages.ts';

const PEER = address('10.0.0.2:7946');

test('an agent tests connections for others at a limited rate, and only to the requester', async () => {
  let ask: OnRequest = () => {};
  let sentCount = 0;
  const transport: Partial<SealedTransport> = {
    receiveProbes: () => {},
    respond: (_channel, onAsked) => {
      ask = onAsked;
    },
    sendProbe: () => {
      sentCount += 1;
    },
    request: (_channel, _to, _packet, _timeoutMs, done) => {
      done({ kind: 'answer', bytes: Buffer.from(JSON.stringify({ small: 0, large: 0 })) });
    },
  };
  const messages = messagesOver(transport);
  const parts: Partial<ProbesParts> = {
    transport: transport as SealedTransport,
    messages,
    nowMs: () => 0,
    drawId: () => 'id',
    members: () => [],
  };
  new Probes(parts as ProbesParts);
  const request = (back: string) => ask(Buffer.from(JSON.stringify({ back })), () => {}, 0, PEER);
  for (let i = 0; i < 100; i++) request('10.0.0.3:7946');
  expect(sentCount).toBe(0);
  for (let i = 0; i < 100; i++) request(PEER);
  await new Promise(setImmediate);
  // Three small and three large datagrams each time.
  expect(sentCount).toBe(16 * 6);
});
