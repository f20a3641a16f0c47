// Generates plausible messages for fuzz tests. They are about the *cluster state*, the document
// that the voters agree on by Paxos.
//
// An agent rejects most messages from arbitraries.ts at its first checks, because it doesn't know
// their state versions and ballots. Here we draw ids, versions, ballots and the like from only a
// few values. Our messages therefore often match each other and the agent's state, and get past
// those checks.

import * as fc from 'fast-check';
import {
  type Change,
  type ClusterState,
  ENDS,
  type Envelope,
  type Incarnation,
  incarnationOf,
  LEADER_LOCK,
  type Message,
  NAMESPACE_NAMES,
  type NodeId,
  type Relayed,
} from '../../../src/quorum/index.ts';
import { messagesByKind, someFailoverDelayChange } from './arbitraries.ts';
import { infoOf } from './members.ts';

type Kind = Message['kind'];

/**
 * Generates messages about the hosts in `ids`. A `welcome` carries `clusterState`, with a random
 * small version.
 */
export function plausibleMessages(
  ids: readonly NodeId[],
  someIncarnation: fc.Arbitrary<Incarnation>,
  clusterState: ClusterState,
): fc.Arbitrary<Message> {
  const someId = fc.constantFrom(...ids);
  const silentIds = fc.array(someId, { maxLength: 3 });
  const version = fc.integer({ min: 1, max: 5 });
  const leftMs = fc.array(fc.nat(10_000), { maxLength: 3 });
  const ballot = fc.record({
    round: fc.nat(6),
    id: someId,
    incarnation: someIncarnation,
    sequence: fc.nat(6),
  });
  const change = plausibleChanges(ids, someIncarnation);
  // Generates any message of this kind, and then replaces the fields that `plausibleFields` names.
  const messageWith = <K extends Kind, P extends Partial<Extract<Message, { kind: K }>>>(
    kind: K,
    plausibleFields: { [F in keyof P]: fc.Arbitrary<P[F]> },
  ) =>
    fc
      .tuple(messagesByKind[kind] as fc.Arbitrary<Message>, fc.record(plausibleFields))
      .map(([message, fields]) => ({ ...message, ...fields }) as Message);
  const relayable = fc.oneof(
    messagesByKind.heartbeat,
    messageWith('ack', {
      incarnation: someIncarnation,
      counter: fc.nat(2000),
      epoch: fc.integer({ min: 1, max: 3 }),
      session: version,
    }),
    messageWith('prepare', { version, ballot, silentIds }),
    messageWith('promise', {
      version,
      ballot,
      accepted: fc.option(fc.record({ ballot, change })),
      leftMs,
    }),
    messageWith('nack', { version, ballot, promised: ballot }),
    messageWith('accept', { version, ballot, change }),
    messageWith('accepted', { version, ballot }),
    messageWith('deltas', { base: version, changes: fc.array(change, { maxLength: 3 }) }),
  );
  return fc.oneof(
    { weight: 8, arbitrary: relayable },
    {
      weight: 2,
      arbitrary: messageWith('relayed', {
        originSender: someIncarnation,
        target: fc.option(someId),
        inner: relayable as fc.Arbitrary<Relayed['inner']>,
      }),
    },
    messagesByKind['vote-check'],
    messageWith('vote-check-reply', {
      asked: fc.nat(9),
      incarnation: someIncarnation,
      writeCount: fc.nat(3),
    }),
    messageWith('request', {
      change: fc.record({
        kind: fc.constantFrom('remove-voter', 'add-voter', 'forget'),
        id: someId,
      }),
    }),
    messageWith('welcome', {
      clusterState: version.map((stateVersion) => ({ ...clusterState, version: stateVersion })),
    }),
  );
}

/** Generates changes to the cluster state that involve these hosts, and a few locks and entries. */
export function plausibleChanges(
  ids: readonly NodeId[],
  someIncarnation: fc.Arbitrary<Incarnation>,
): fc.Arbitrary<Change> {
  const someId = fc.constantFrom(...ids);
  const someName = fc.constantFrom(...ids.map((_, i) => `n${i}`));
  const { address, meta } = infoOf(1);
  const openedSession = fc
    .record({ id: someId, incarnation: someIncarnation, name: someName })
    .map((member) => ({ ...member, address, meta }));
  return fc.record({
    ends: fc.array(fc.record({ id: someId, how: fc.constantFrom(...ENDS, null) }), {
      maxLength: 2,
    }),
    opens: fc.array(openedSession, { maxLength: 2 }),
    voters: fc.option(
      fc.oneof(
        fc
          .record({ id: someId, name: someName })
          .map((voter) => ({ kind: 'add' as const, voters: [voter] })),
        someId.map((id) => ({ kind: 'remove' as const, id })),
      ),
    ),
    keyId: fc.option(fc.nat(2)),
    profile: fc.option(fc.constantFrom('local', 'fast', 'lan', 'wan'), { freq: 2 }),
    failoverDelay: someFailoverDelayChange,
    entry: fc.option(
      fc.record({
        namespace: fc.constantFrom(...NAMESPACE_NAMES),
        name: fc.constantFrom('a', 'b'),
        value: fc.constantFrom('', null),
        by: fc.constant('anna'),
        token: fc.nat(3),
        sinceS: fc.nat(3),
        untilS: fc.nat(3),
      }),
    ),
    locks: fc.array(
      fc.record({
        lock: fc.constantFrom('a', LEADER_LOCK),
        slot: fc.integer({ min: 1, max: 3 }),
        holder: fc.option(
          fc.record({ id: someId, slots: fc.constantFrom(1, 2), request: fc.nat(3) }),
        ),
      }),
      { maxLength: 2 },
    ),
  });
}

/**
 * Wraps the generated messages in envelopes, which add the header of a sender in the cluster
 * `clusterHash`. The sender is random, except that a `hello` gets the sender that matches the `id`
 * and `nonce` in the message.
 */
export function plausibleEnvelopes(
  message: fc.Arbitrary<Message>,
  someIncarnation: fc.Arbitrary<Incarnation>,
  clusterHash: number,
): fc.Arbitrary<Envelope> {
  return fc
    .tuple(message, someIncarnation, fc.nat(20_000), fc.nat(5))
    .map(([body, sender, counter, stateVersion]) => ({
      clusterHash,
      sender: body.kind === 'hello' ? incarnationOf(body.id, body.nonce) : sender,
      counter,
      load: 0,
      stateVersion,
      message: body,
    }));
}
