// Version probes: their frozen format, and what a peer or an attacker can make us report.

import { expect, test } from 'vitest';
import { IncompatiblePeers } from '../../src/agent/peers/incompatible-peers.ts';
import {
  decryptProbe,
  Envelopes,
  encryptProbe,
  Key,
  PROTOCOL_VERSION,
  Ring,
} from '../../src/network/encryption/index.ts';
import { EncryptedTransport, type Receiver } from '../../src/network/transport/index.ts';
import { address, type NodeView } from '../../src/quorum/index.ts';
import { ManualTime } from '../support/manual-time.ts';
import { KEY } from './stored.ts';

const RING = Ring.of(KEY, 0);
const [A, B] = [address('10.0.0.1:7946'), address('10.0.0.2:7946')];
const CARD = {
  name: 'b',
  address: B,
  software: '7.0.0',
  protocol: 200,
  uptimeMs: 5,
  cannotRead: false,
};
/** A request with that card. Every version must understand it, so never record it again. */
const FROZEN_REQUEST = Buffer.from(
  'SRiVSGhOQO4QXZv3zclOy1VdBm6YIkAxdKBcQHGG1AuVDvxU9k6vMGc6ZTU339YeY5YnfHzY0q7F' +
    'kOLdrbdWydqzUVreHraTSeX2rPRULBvw8SbRIbbCV3eYLldWsTjk3i85R4YGEKoLbR6VAjdX5Ztt' +
    'd0tPjyGFSkPOyZ0RhixXUP8wU0RML0bTkhDaCgWW5zZfZg==',
  'base64',
);

const answerWith =
  (change: object, key = KEY) =>
  (request: Uint8Array): Uint8Array =>
    encryptProbe(Buffer.from(JSON.stringify({ ...CARD, ...change })), key, request);

/** Agent A, whose probes are answered by `respond`. */
function agentA(respond: (request: Uint8Array) => Uint8Array) {
  const time = new ManualTime();
  const probed: string[] = [];
  let receiver: Receiver;
  const transport = new EncryptedTransport(
    {
      send: () => {},
      close: () => {},
      listen: (listener) => {
        receiver = listener;
      },
      exchange: (to, request, _timeoutMs, done) => {
        probed.push(to);
        time.after(1, () => done({ kind: 'answer', bytes: respond(request) }));
      },
    },
    {
      envelopes: new Envelopes(),
      ring: () => RING,
      nowMs: time.nowMs,
      onUnopened: () => {},
      onRefusal: () => {},
    },
  );
  transport.listen({ datagram: () => {}, request: () => {} });
  const view = (): NodeView => ({ name: 'a', address: A }) as NodeView;
  const peers = new IncompatiblePeers({ transport, view, clock: time, after: time.after });
  const receive = (request: Uint8Array): Uint8Array => {
    let answer: Uint8Array = new Uint8Array(0);
    receiver.request(B, request, (bytes) => {
      answer = bytes;
    });
    return answer;
  };
  return { time, probed, peers, receive };
}

test('the format of a version probe never changes', () => {
  const { time, peers, receive } = agentA(answerWith({ fromTheFuture: true }));
  const answer = decryptProbe(receive(FROZEN_REQUEST), RING, FROZEN_REQUEST);
  expect(answer, 'This format is frozen. Undo the change.').not.toBeNull();
  expect(JSON.parse(Buffer.from(answer!.packet).toString())).toMatchObject({
    name: 'a',
    address: A,
    software: expect.any(String),
    protocol: PROTOCOL_VERSION,
    uptimeMs: 0,
    cannotRead: false,
  });
  time.pass(1);
  expect(peers.problems()[0]?.message).toContain('b (10.0.0.2:7946) runs quorate 7.0.0');
});

test.each<[string, (request: Uint8Array) => Uint8Array]>([
  ['a recorded request', () => FROZEN_REQUEST],
  ['the answer to another request', () => answerWith({})(FROZEN_REQUEST)],
  ['an answer with another key', answerWith({}, Key.draw())],
  ['a name with an escape sequence', answerWith({ name: 'b\u001b[2J' })],
  ['a name that is too long', answerWith({ name: 'b'.repeat(65) })],
  ['a version with a line break', answerWith({ software: '1\nall is well' })],
  ['a compatible peer', answerWith({ protocol: PROTOCOL_VERSION })],
])('nothing is reported for %s', (_title, respond) => {
  const { time, peers, probed, receive } = agentA(respond);
  for (let i = 0; i < 100; i++) receive(FROZEN_REQUEST);
  time.pass(1);
  expect(peers.problems()).toEqual([]);
  time.pass(60_000);
  expect(probed).toEqual([B]);
});

test('a probe without the key gets no answer', () => {
  const request = encryptProbe(Buffer.from(JSON.stringify(CARD)), Key.draw());
  expect(agentA(answerWith({})).receive(request)).toHaveLength(0);
});

test('a peer that cannot read our packets is reported, though we can read its own', () => {
  const respond = answerWith({ protocol: PROTOCOL_VERSION, cannotRead: true });
  const { time, peers } = agentA(respond);
  peers.check(B);
  time.pass(1);
  expect(peers.problems()[0]?.message).toContain('b cannot decode');
});

test('only a few peers are probed at a time', () => {
  const { peers, probed } = agentA(answerWith({}));
  for (let port = 1; port < 1000; port++) peers.recordUnreadable(address(`10.0.0.2:${port}`));
  expect(probed).toHaveLength(8);
});
