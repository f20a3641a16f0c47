// A malicious member must not be able to make another one flood the rest of the cluster.
//
// @module-tag slow

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { DATAGRAMS_PER_SECOND_MAX } from '../../src/agent/driver.ts';
import type { Address, Incarnation, Message } from '../../src/quorum/index.ts';
import { atRest } from '../simulator/script/setups.ts';
import { messagesByKind } from '../support/data/arbitraries.ts';

/** Adjusts a message so that it provokes an answer or gets relayed. */
const aimed = (message: Message, [self, , third]: readonly Incarnation[]): Message => {
  if (message.kind === 'who') return { ...message, incarnation: self! };
  return message.kind === 'relayed' ? { ...message, originSender: third!, target: null } : message;
};

/** The checkers that each kind of forgery breaks, because agents trust whoever has the key. */
const BROKEN_BY: Record<string, Record<string, string>> = {
  'member-deltas': { 'nothing-unbounded': 'forged gossip invents a member' },
  request: {
    'I1-failed-means-over': 'a forged request says that n3 has left',
    'I4-I6-I8-leases-stand-on-acks':
      'a forged request sets a failover delay that no operator asked for',
  },
  relayed: { 'I4-I6-I8-leases-stand-on-acks': 'no host sent the heartbeats that get acknowledged' },
};

test.each(Object.entries(messagesByKind))(
  'a flood of %s cannot make an agent flood another host',
  (kind, some) => {
    const { cluster, all } = atRest(4, {}, 5000);
    cluster.switchOff(BROKEN_BY[kind] ?? {});
    const incarnations = all.map(({ incarnation }) => incarnation);
    const messages = fc
      .sample<Message>(some, { seed: 1, numRuns: 50 })
      .map((message) => aimed(message, incarnations));
    const { rawPeer } = cluster.rawPeer();
    const [flooded] = all;

    cluster.isCapturing = true;
    for (let i = 0; i < 1000; i++) {
      const message = messages[i % messages.length]!;
      rawPeer.send(
        flooded.address,
        incarnations[2]!,
        5000 + i,
        message.kind === 'relayed' ? { ...message, originCounter: i } : message,
      );
      cluster.pass(1);
    }

    const sent = new Map<Address, number>();
    for (const { from, to } of cluster.captured) {
      if (from === flooded.address) sent.set(to, (sent.get(to) ?? 0) + 1);
    }
    // The one-second flood straddles two of the rate limiter's windows.
    for (const count of sent.values()) {
      expect(count).toBeLessThanOrEqual(2 * DATAGRAMS_PER_SECOND_MAX);
    }
  },
);
