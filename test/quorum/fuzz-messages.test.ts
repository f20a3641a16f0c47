// Feeds a node well-formed packets from any sender in any order. Nothing may throw, every answer
// must be encodable, and the member list must stay consistent.
//
// @module-tag slow

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { shortIdOf } from '../../src/membership/index.ts';
import { decode, encodeFrame } from '../../src/network/wire/index.ts';
import {
  asMonotonic,
  type ClusterState,
  type Command,
  clusterHashOf,
  createNode,
  type Envelope,
  genesis,
  type Incarnation,
  type Input,
  incarnationOf,
  type Message,
  type Node,
  nodeId,
  Outbox,
  runNonce,
} from '../../src/quorum/index.ts';
import { CLUSTER, helloFrom } from '../simulator/script/raw-peer.ts';
import { messagesByKind, someAddress, someInfo } from '../support/data/arbitraries.ts';
import { plausibleEnvelopes, plausibleMessages } from '../support/data/plausible-messages.ts';

const SELF = nodeId('01'.repeat(16));
const NONCE = runNonce('ab'.repeat(16));
const ids = ['01', '02', '03', '04'].map((text) => nodeId(text.repeat(16)));
const someIncarnation: fc.Arbitrary<Incarnation> = fc
  .tuple(fc.constantFrom(...ids), fc.constantFrom(NONCE, runNonce('cd'.repeat(16))))
  .map(([id, nonce]) => incarnationOf(id, nonce));
const someShortIds = fc.array(someIncarnation.map((incarnation) => shortIdOf({ incarnation })));

// Few ids and incarnations, mostly valid ones, so that packets get past the first checks.
const someMessage: fc.Arbitrary<Message> = fc.oneof(
  messagesByKind.push.chain((push) =>
    fc
      .array(someIncarnation, { minLength: push.entries.length, maxLength: push.entries.length })
      .map((incarnations) => ({
        ...push,
        entries: push.entries.map((entry, i) => ({ ...entry, incarnation: incarnations[i]! })),
      })),
  ),
  someIncarnation.map((incarnation) => ({ kind: 'who', incarnation }) as const),
  fc
    .tuple(fc.constantFrom(...ids), someInfo, fc.nat(4))
    .map(([id, info, over]) => ({ ...helloFrom(id, NONCE, info), over })),
  messagesByKind.sync.map((sync) => ({ ...sync, clusterId: CLUSTER })),
  fc.tuple(messagesByKind.call, someShortIds).map(([call, wanted]) => ({ ...call, wanted })),
  fc.tuple(messagesByKind.roll, someShortIds).map(([roll, present]) => ({ ...roll, present })),
  messagesByKind.compare,
  messagesByKind.join,
  messagesByKind.welcome,
  messagesByKind.refused,
);

/** The node is either the only voter or one of three. */
const CLUSTER_STATES = [[SELF], ids.slice(0, 3)].map((voters) =>
  genesis(
    voters.map((id, i) => ({ id, name: `n${i}` })),
    'lan',
    7,
  ),
);
const someEnvelope = plausibleEnvelopes(
  fc.oneof(
    { weight: 3, arbitrary: someMessage },
    { weight: 4, arbitrary: plausibleMessages(ids, someIncarnation, CLUSTER_STATES[1]!) },
  ),
  someIncarnation,
  clusterHashOf(CLUSTER),
);

type Move =
  | { readonly kind: 'input'; readonly input: Input }
  | { readonly kind: 'pass'; readonly ms: number }
  | { readonly kind: 'disk' }
  | { readonly kind: 'dead'; readonly areDead: boolean }
  | { readonly kind: 'answer'; readonly envelope: Envelope };

const someCommand: fc.Arbitrary<Command> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc
      .boolean()
      .map((hasTrouble): Command => ({ kind: 'set-disk-trouble', hasTrouble })),
  },
  {
    weight: 6,
    arbitrary: fc.constantFrom('a', 'n1', 'n2').map((name): Command => ({ kind: 'forget', name })),
  },
  {
    weight: 3,
    arbitrary: someAddress.map((address): Command => ({ kind: 'set-address', address })),
  },
  {
    weight: 3,
    arbitrary: fc.constantFrom<Command>(
      { kind: 'voters', add: 'n1' },
      { kind: 'voters', remove: 'n1' },
      { kind: 'use-key', keyId: 3 },
    ),
  },
  {
    weight: 1,
    arbitrary: fc.constantFrom<Command>(
      { kind: 'leave' },
      { kind: 'stop' },
      { kind: 'recover', lost: ['n1'] },
    ),
  },
);

const someMove: fc.Arbitrary<Move> = fc.oneof(
  {
    weight: 10,
    arbitrary: fc
      .tuple(someAddress, someEnvelope)
      .map(
        ([from, envelope]) =>
          ({ kind: 'input', input: { kind: 'datagram', from, envelope } }) as const,
      ),
  },
  {
    weight: 4,
    arbitrary: fc
      .tuple(someAddress, someEnvelope, fc.nat(1000))
      .map(
        ([from, envelope, requestId]) =>
          ({ kind: 'input', input: { kind: 'asked', requestId, from, envelope } }) as const,
      ),
  },
  { weight: 4, arbitrary: someEnvelope.map((envelope) => ({ kind: 'answer', envelope }) as const) },
  {
    weight: 8,
    arbitrary: fc
      .oneof(fc.nat(600), fc.nat(6000), fc.constant(90_000_000))
      .map((ms) => ({ kind: 'pass', ms }) as const),
  },
  { weight: 6, arbitrary: fc.constant({ kind: 'disk' } as const) },
  { weight: 2, arbitrary: fc.boolean().map((areDead) => ({ kind: 'dead', areDead }) as const) },
  {
    weight: 3,
    arbitrary: someCommand.map(
      (command) => ({ kind: 'input', input: { kind: 'command', ticket: 1, command } }) as const,
    ),
  },
);

function newNode(clusterState: ClusterState | null): Node {
  const meta = {
    version: 1,
    zone: '',
    software: '0.1.0',
    hasVoterRole: true,
    isWitness: false,
    isGossipOnly: false,
    featureLevel: 1,
  };
  const info = { name: 'a', address: '127.0.0.1:7946' as never, meta };
  return createNode(
    {
      id: SELF,
      nonce: NONCE,
      clusterName: 'default',
      clusterId: clusterState === null ? null : CLUSTER,
      profile: 'lan',
      info,
      seeds: ['seed:1'],
      knownPeers: [],
      isRejoining: false,
      disowned: [],
      age: null,
      stoodDown: null,
      keyIds: [1],
      writeCount: 0,
      endedSession: 0,
      clusterState,
      acceptor: null,
      lastFence: null,
      maxVoters: 7,
      isAlone: false,
      mayShareHost: true,
      randomSeed: 7,
    },
    asMonotonic(1000),
  );
}

describe('a single node', () => {
  test('handles any messages in any order without throwing', () => {
    fc.assert(
      fc.property(
        fc.constantFrom(null, ...CLUSTER_STATES),
        fc.array(someMove, { minLength: 10, maxLength: 120 }),
        (clusterState, moves) => {
          const node = newNode(clusterState);
          const outbox = new Outbox();
          const tickets: number[] = [];
          const exchanges: number[] = [];
          const stops: number[] = [];
          let version = 0;
          let now = 1000;
          let hasEnded = false;
          let saved = 0;
          const step = (input: Input): void => {
            if (hasEnded) return;
            const indexBefore = node.revision;
            node.step(input, asMonotonic(now), outbox);
            for (const effect of outbox.effects) {
              if (effect.kind === 'send' || effect.kind === 'exchange' || effect.kind === 'reply') {
                expect(decode(encodeFrame(effect.envelope)).unreadable).toEqual([]);
              }

              if (effect.kind === 'exchange') exchanges.push(effect.requestId);
              if (effect.kind === 'stop-workloads') stops.push(effect.sessionNumber);
              if (effect.kind === 'persist') {
                tickets.push(effect.ticket);
                expect(effect.state.endedSession).toBeGreaterThanOrEqual(saved);
                saved = effect.state.endedSession;
              }
              const changesList =
                effect.kind === 'event' &&
                'id' in effect.event &&
                !effect.event.type.endsWith('blocked');
              if (changesList) expect(node.revision).toBeGreaterThan(indexBefore);
              if (effect.kind === 'exit') hasEnded = true;
            }

            outbox.clear();
            if (hasEnded) return;
            node.checkInvariants();
            expect(node.clusterState?.version ?? 0).toBeGreaterThanOrEqual(version);

            version = node.clusterState?.version ?? 0;
            if (node.state !== 'quorate') expect(node.isQuorate(asMonotonic(now), now)).toBe(false);
            const counts = node.counts(asMonotonic(now));
            const members = node.members(asMonotonic(now));
            expect(members.length).toBe(
              counts.alive +
                counts.suspect +
                counts.fenced +
                counts.failed +
                counts.left +
                counts.stopped,
            );
          };

          step({ kind: 'tick' });
          for (const move of moves) {
            if (move.kind === 'input') step(move.input);
            else if (move.kind === 'answer') {
              const requestId = exchanges.shift();
              if (requestId !== undefined) {
                step({ kind: 'answered', requestId, envelope: move.envelope });
              }
            } else if (move.kind === 'dead') {
              const sessionNumber = stops.shift();
              if (sessionNumber !== undefined) {
                step({ kind: 'workloads-ended', sessionNumber, areDead: move.areDead });
              }
            } else if (move.kind === 'disk') {
              const ticket = tickets.shift();
              if (ticket !== undefined) step({ kind: 'persisted', ticket });
            } else {
              const until = now + move.ms;
              for (let ticks = 0; ticks < 40 && node.nextWakeupMs() <= until; ticks++) {
                now = Math.max(now, node.nextWakeupMs());
                step({ kind: 'tick' });
              }
              now = until;
              step({ kind: 'tick' });
            }
          }
        },
      ),
      { numRuns: 200 },
    );
  });
});
