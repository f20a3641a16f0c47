// Connection tests that another agent can request from this one.

import { expect, test } from 'vitest';
import { HostResolver } from '../../../src/agent/network/resolver.ts';
import { answered, failed } from '../../../src/agent/peers/peer-messages.ts';
import {
  CONNECTION_TESTS_CHANNEL,
  ConnectionTests,
} from '../../../src/monitor/problems/connection-tests.ts';
import { address } from '../../../src/quorum/index.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';

test('an agent tests connections for others at a limited rate, and only to the requester', async () => {
  const peers = new FakePeers('n1', 'n2');
  const { address: own } = peers.member('n1');
  let sentCount = 0;
  new ConnectionTests({
    stateDir: '',
    resolver: new HostResolver(),
    nowMs: () => 0,
    drawId: () => 'id',
    address: () => own,
    members: () => [],
    transport: {
      receiveTestPackets: () => {},
      sendTestPacket: () => {
        sentCount++;
      },
    },
    messages: peers.messagesOf('n1'),
  });

  const requester = peers.messagesOf('n2');
  requester.respond(CONNECTION_TESTS_CHANNEL, (_, reply) =>
    reply(answered({ small: 0, large: 0 })),
  );
  for (let i = 0; i < 100; i++) {
    requester.request(
      CONNECTION_TESTS_CHANNEL,
      own,
      { back: address('10.9.0.3:7946') },
      0,
      () => {},
    );
  }

  expect(new Set(peers.requestRecipients)).toEqual(new Set(['n1']));
  for (let i = 0; i < 100; i++) {
    requester.request(
      CONNECTION_TESTS_CHANNEL,
      own,
      { back: peers.member('n2').address },
      0,
      () => {},
    );
  }

  await new Promise(setImmediate);
  // Ten small and ten large datagrams each time.
  expect(sentCount).toBe(16 * 20);
});

test('a path that passes all datagrams but no full TCP segment counts as losing large packets', async () => {
  const peers = new FakePeers('n1', 'n2');
  peers
    .messagesOf('n2')
    .respond(CONNECTION_TESTS_CHANNEL, (_, reply) => reply(answered({ small: 10, large: 10 })));
  const messages = peers.messagesOf('n1');
  const request = messages.request.bind(messages);

  messages.request = (channel, to, message, timeoutMs, done) => {
    if (JSON.stringify(message).length > 1400) done(failed('no answer'), 'slow');
    else request(channel, to, message, timeoutMs, done);
  };
  const tests = new ConnectionTests({
    stateDir: '',
    resolver: new HostResolver(),
    nowMs: () => 0,
    drawId: () => 'id',
    address: () => peers.member('n1').address,
    members: () => [peers.member('n2')],
    transport: { receiveTestPackets: () => {}, sendTestPacket: () => {} },
    messages,
  });
  expect((await tests.testConnection('n2')).there).toMatchObject({ small: 10, large: 0 });
});
