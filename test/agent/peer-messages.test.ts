// JSON that no agent sends. test/e2e/odd-messages.test.ts changes real messages.

import { expect, test } from 'vitest';
import { CHANNELS, type PeerChannel } from '../../src/agent/peers/channels.ts';
import { PeerMessages } from '../../src/agent/peers/peer-messages.ts';
import { address, at } from '../../src/core/index.ts';
import type { OnRequest, SealedTransport } from '../../src/transport/index.ts';

const DEEP = Buffer.from('{"status":'.concat('['.repeat(1e5), ']'.repeat(1e5), ',"contentType":"","body":""}'));

test('deeply nested JSON is dropped, in requests and in answers', () => {
  const requests: OnRequest[] = [];
  const transport = {
    respond: (_: string, onRequest: OnRequest) => void requests.push(onRequest),
    request: (...[, , , , done]: Parameters<SealedTransport['request']>) => done({ kind: 'answer', bytes: DEEP }),
  };
  const messages = new PeerMessages({ transport, clock: { nowMs: () => at(0) }, logger: { warn: () => {} } });
  const answers: unknown[] = [];
  for (const channel of Object.keys(CHANNELS) as PeerChannel[]) {
    messages.respond(channel, () => void answers.push('request'));
    messages.request(channel, address('10.0.0.2:7946'), {} as never, 1000, (answer) => answers.push(answer));
  }
  for (const onRequest of requests) onRequest(DEEP, () => {}, 0, address('10.0.0.2:7946'));
  const count = Object.keys(CHANNELS).length;
  expect(answers).toEqual(Array(count).fill('its answer cannot be read'));
  expect([...messages.dropped]).toEqual([['peer-message-invalid', 2 * count]]);
});
