// Generates random protocol messages for property tests. A name such as `someBallot` stands for a
// fast-check *arbitrary*, a generator of random values. The file builds up from single fields to
// the cluster state, messages (`messagesByKind`) and *envelopes*, which add the sender's header to
// a message.
//
// Ids, names and addresses come from small pools, because many bugs only show when two of them are
// equal. Numbers are often at their limits, and strings go beyond ASCII.

import * as fc from 'fast-check';
import type { Delta, DigestItem } from '../../../src/membership/index.ts';
import {
  type Address,
  type Ballot,
  type Change,
  type ClusterId,
  type ClusterState,
  ENDS,
  type EntryChange,
  type Envelope,
  type Incarnation,
  LIMITS,
  type MemberInfo,
  type Message,
  type Meta,
  NAMESPACE_NAMES,
  NAMESPACES,
  type NodeId,
  type Relayed,
  type RunNonce,
  type Session,
  type Voter,
} from '../../../src/quorum/index.ts';

/** Like `fc.record`, but without null-prototype objects, which the real code never creates. */
function record<T>(model: { readonly [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> {
  return fc.record<T>(model, { noNullPrototype: true });
}

const uint32 = fc.oneof(
  fc.constantFrom(0, 1, 0x7fffffff, 0x80000000, 0xffffffff),
  fc.nat(0xffffffff),
);
/** A non-negative safe integer. Small values and the limits of 32 and 53 bits are favored. */
const safeInteger = fc.oneof(
  fc.nat(200),
  fc.nat(0xffffffff),
  fc.constantFrom(2 ** 32, Number.MAX_SAFE_INTEGER),
  fc.maxSafeNat(),
);

/** Generates an id of 32 hex digits, from a pool of `poolSize` different ids. */
function someHexId(poolSize: number): fc.Arbitrary<string> {
  return fc.nat(poolSize - 1).map((n) => (n + 1).toString(16).padStart(2, '0').repeat(16));
}

export const someNodeId: fc.Arbitrary<NodeId> = someHexId(5).map((text) => text as NodeId);
export const someClusterId: fc.Arbitrary<ClusterId> = someHexId(2).map((text) => text as ClusterId);
const someNonce: fc.Arbitrary<RunNonce> = someHexId(3).map((text) => text as RunNonce);
const someIncarnation: fc.Arbitrary<Incarnation> = record({ lo: uint32, hi: uint32 });
const someCounter: fc.Arbitrary<number> = safeInteger;
export const someAddress: fc.Arbitrary<Address> = fc
  .tuple(
    fc.constantFrom(
      '127.0.0.1',
      '10.0.0.2',
      '192.168.1.255',
      '[::1]',
      '[fe80::1]',
      '[2001:db8::8:800:200c:417a]',
      '[2001:db8:0:1:1:1:1:1]',
    ),
    fc.constantFrom(1, 7946, 65_535),
  )
  .map(([host, port]) => `${host}:${port}` as Address);

const someName: fc.Arbitrary<string> = fc.constantFrom(
  'a',
  'n1',
  'n2',
  'node-3.example_x',
  'N'.repeat(LIMITS.nameLengthMax),
);

/**
 * Generates valid Unicode of at most `bytesMax` bytes. The text never starts with a byte order
 * mark, which a decoder would remove.
 */
function someText(bytesMax: number): fc.Arbitrary<string> {
  return fc
    .oneof(
      fc.string({ unit: 'grapheme-ascii', maxLength: bytesMax }),
      fc.string({ unit: 'binary', maxLength: bytesMax }),
    )
    .filter((text) => text.charCodeAt(0) !== 0xfeff && Buffer.byteLength(text) <= bytesMax);
}

const someMeta: fc.Arbitrary<Meta> = record({
  version: safeInteger,
  zone: someText(LIMITS.zoneLengthMax),
  software: fc.constantFrom('0.1.0', '', 'x'.repeat(LIMITS.softwareLengthMax)),
  hasVoterRole: fc.boolean(),
  isWitness: fc.boolean(),
  isGossipOnly: fc.boolean(),
  featureLevel: uint32,
});

export const someInfo: fc.Arbitrary<MemberInfo> = record({
  name: someName,
  address: someAddress,
  meta: someMeta,
});

/** A duration in whole milliseconds, because the wire format has no fractions. */
const someMs = fc.oneof(fc.nat(5000), fc.constantFrom(0, 0xffffffff));

const someDigestItem: fc.Arbitrary<DigestItem> = record({
  incarnation: someIncarnation,
  counter: someCounter,
  ageMs: someMs,
  load: fc.nat(LIMITS.loadMax),
  version: fc.oneof(fc.nat(5), safeInteger),
  isDoubted: fc.boolean(),
});
const someDigestItems = fc.array(someDigestItem, { maxLength: 20 });
const someShortIds = fc.array(uint32, { maxLength: 20 });
const someMemberCount = fc.oneof(fc.nat(5), fc.nat(LIMITS.membersMax));
const someGossipKey = fc.constantFrom(
  'tag/web',
  'tag/__proto__',
  'tag/',
  'departed',
  'fenced',
  'a b',
  '',
);
const someGossipValue = fc.oneof(fc.constantFrom('stopped', 'left'), someText(600));
const someDelta: fc.Arbitrary<Delta> = record({
  since: fc.nat(3),
  version: fc.oneof(fc.nat(5), safeInteger),
  changed: fc.array(
    record({ key: someGossipKey, value: someGossipValue, version: fc.nat(5), ageMs: someMs }),
    {
      maxLength: 3,
    },
  ),
  kept: fc.array(fc.nat(5), { maxLength: 3 }),
});

export const someBallot: fc.Arbitrary<Ballot> = record({
  round: safeInteger,
  id: someNodeId,
  incarnation: someIncarnation,
  sequence: safeInteger,
});
const someVoter: fc.Arbitrary<Voter> = record({ id: someNodeId, name: someName });
const someSessionEnd = fc.constantFrom(...ENDS);
// Each `…Fields` object holds the arbitraries for a group of fields, to be passed to `record`.
const openedSessionFields = {
  id: someNodeId,
  incarnation: someIncarnation,
  name: someName,
  address: someAddress,
  meta: someMeta,
};

const someLockName = fc.constantFrom('a', 'user:42', 'x'.repeat(LIMITS.nameLengthMax));
const someSlot = fc.integer({ min: 1, max: LIMITS.slotsMax });
const holderFields = { id: someNodeId, slots: someSlot, request: safeInteger };

const someEntryValue = fc.constantFrom('', '3600', 'é'.repeat(NAMESPACES.level.bytesMax / 2));
const entryFields = {
  namespace: fc.constantFrom(...NAMESPACE_NAMES),
  name: someLockName,
  by: fc.constantFrom('', 'anna on h1', 'é'.repeat(LIMITS.operatorBytesMax / 2)),
  token: safeInteger,
  sinceS: safeInteger,
  untilS: safeInteger,
};
/**
 * The fields of an *entry*, a small named value in the cluster state. This one marks a host as
 * drained, and its value has the maximum length.
 */
const longEntryFields = {
  ...entryFields,
  namespace: fc.constant('drained' as const),
  value: fc.constant('x'.repeat(NAMESPACES.drained.bytesMax)),
};
const someEntryChange: fc.Arbitrary<EntryChange> = fc.oneof(
  record({ ...entryFields, value: fc.option(someEntryValue) }),
  record(longEntryFields),
);

const someProfile = fc.constantFrom('local', 'fast', 'lan', 'wan');
const someFailoverDelayMs = fc.nat(LIMITS.failoverDelayMsMax);
const failoverDelayFields = {
  ms: someFailoverDelayMs,
  untilS: uint32,
  revertToMs: someFailoverDelayMs,
};
export const someFailoverDelayChange: fc.Arbitrary<Change['failoverDelay']> = fc.option(
  fc.oneof(
    record({ kind: fc.constant('set'), ...failoverDelayFields }),
    record({ kind: fc.constant('shorten-wait') }),
  ),
);

/** Generates a failover delay that was set no later than `stateVersion`. */
function someFailoverDelay(stateVersion: number): fc.Arbitrary<ClusterState['failoverDelay']> {
  return record({
    ...failoverDelayFields,
    longestMs: someFailoverDelayMs,
    version: fc.nat(stateVersion),
  }).map((delay) => ({
    ...delay,
    ms: Math.min(delay.ms, delay.longestMs),
  }));
}

/** A change to the cluster state. It is well formed, but needn't be valid for any given state. */
export const someChange: fc.Arbitrary<Change> = record({
  ends: fc.array(record({ id: someNodeId, how: fc.option(someSessionEnd) }), { maxLength: 4 }),
  opens: fc.array(record(openedSessionFields), { maxLength: 1 }),
  voters: fc.option(
    fc.oneof(
      record({ kind: fc.constant('add' as const), voters: fc.array(someVoter, { maxLength: 2 }) }),
      record({ kind: fc.constant('remove' as const), id: someNodeId }),
    ),
  ),
  keyId: fc.option(uint32),
  profile: fc.option(someProfile),
  failoverDelay: someFailoverDelayChange,
  entry: fc.option(someEntryChange),
  locks: fc.array(
    record({ lock: someLockName, slot: someSlot, holder: fc.option(record(holderFields)) }),
    {
      maxLength: 3,
    },
  ),
});

/** Generates a list of `minLength` to 5 items, sorted by id and with no id twice. */
function sortedById<T extends { readonly id: NodeId }>(
  someItem: fc.Arbitrary<T>,
  minLength: number,
): fc.Arbitrary<T[]> {
  return fc
    .uniqueArray(someItem, { selector: ({ id }) => id, minLength, maxLength: 5 })
    .map((entries) => entries.sort((a, b) => (a.id < b.id ? -1 : 1)));
}

/**
 * A cluster state whose lists are sorted and free of duplicates. As in a real state, `version` is
 * an upper bound for `epoch`, the session numbers, the entries' versions and the fencing tokens.
 */
export const someClusterState: fc.Arbitrary<ClusterState> = fc
  .integer({ min: 1, max: 300 })
  .chain((version) =>
    record({
      version: fc.constant(version),
      epoch: fc.integer({ min: 1, max: version }),
      voters: sortedById(someVoter, 1),
      profile: someProfile,
      maxVoters: fc.integer({ min: 1, max: LIMITS.votersMax }),
      sessions: sortedById(
        record<Session>({
          ...openedSessionFields,
          number: fc.nat(version),
          end: fc.option(someSessionEnd),
        }),
        0,
      ),
      keyId: uint32,
      failoverDelay: someFailoverDelay(version),
      entries: fc
        .uniqueArray(
          fc.oneof(
            record({ ...entryFields, value: someEntryValue, version: fc.nat(version) }),
            record({ ...longEntryFields, version: fc.nat(version) }),
          ),
          {
            selector: ({ namespace, name }) => `${namespace} ${name}`,
            maxLength: 3,
          },
        )
        .map((entries) =>
          entries.sort((a, b) =>
            `${a.namespace} ${a.name}` < `${b.namespace} ${b.name}` ? -1 : 1,
          ),
        ),
      lastRemovalVersion: fc.nat(version),
      assignments: fc
        .uniqueArray(
          record({ ...holderFields, lock: someLockName, slot: someSlot, token: fc.nat(version) }),
          {
            selector: ({ lock, slot }) => `${lock} ${slot}`,
            maxLength: 5,
          },
        )
        .map((assignments) =>
          assignments.sort((a, b) => {
            if (a.lock === b.lock) return a.slot - b.slot;
            return a.lock < b.lock ? -1 : 1;
          }),
        ),
    }),
  );

const someWaitsMs = fc.array(someMs, { maxLength: 5 });

/** One generator for each kind of message that another host can relay. */
const relayableByKind: {
  readonly [K in Relayed['inner']['kind']]: fc.Arbitrary<Extract<Relayed['inner'], { kind: K }>>;
} = {
  heartbeat: record({
    kind: fc.constant('heartbeat'),
    isStable: fc.boolean(),
    isVoterCandidate: fc.boolean(),
    session: safeInteger,
    wantsSession: fc.boolean(),
    writeCount: safeInteger,
    requestsHash: fc.nat(0xffff_ffff),
  }),
  ack: record({
    kind: fc.constant('ack'),
    incarnation: someIncarnation,
    counter: someCounter,
    epoch: safeInteger,
    session: safeInteger,
    isDirect: fc.boolean(),
    nextHeartbeatInMs: someMs,
    waitLeftMs: someMs,
    knowsRequests: fc.boolean(),
    stateHash: uint32,
  }),
  prepare: record({
    kind: fc.constant('prepare'),
    version: safeInteger,
    ballot: someBallot,
    silentIds: fc.array(someNodeId, { maxLength: 5 }),
  }),
  promise: record({
    kind: fc.constant('promise'),
    version: safeInteger,
    ballot: someBallot,
    accepted: fc.option(record({ ballot: someBallot, change: someChange })),
    reconfigDelayLeftMs: someMs,
    leftMs: someWaitsMs,
  }),
  nack: record({
    kind: fc.constant('nack'),
    version: safeInteger,
    ballot: someBallot,
    promised: someBallot,
  }),
  accept: record({
    kind: fc.constant('accept'),
    version: safeInteger,
    ballot: someBallot,
    change: someChange,
  }),
  accepted: record({ kind: fc.constant('accepted'), version: safeInteger, ballot: someBallot }),
  deltas: record({
    kind: fc.constant('deltas'),
    base: safeInteger,
    changes: fc.array(someChange, { maxLength: 4 }),
  }),
  request: record({
    kind: fc.constant('request'),
    change: fc.oneof(
      record({ kind: fc.constantFrom('remove-voter', 'add-voter', 'forget'), id: someNodeId }),
      record({
        kind: fc.constant('end'),
        id: someNodeId,
        number: safeInteger,
        how: fc.constantFrom('stopped', 'left'),
      }),
      record({ kind: fc.constant('profile'), profile: someProfile }),
      record({ kind: fc.constant('use-key'), keyId: uint32 }),
      record({
        kind: fc.constant('failover-delay'),
        ...failoverDelayFields,
        seenVersion: fc.nat(),
      }),
      record({ kind: fc.constant('entry'), entry: someEntryChange, seenVersion: fc.nat() }),
    ),
  }),
  'lock-requests': record({
    kind: fc.constant('lock-requests'),
    requested: fc.uniqueArray(
      record({
        number: safeInteger,
        lock: someLockName,
        slots: someSlot,
        priority: fc.nat(LIMITS.priorityMax),
        passedOver: fc.nat(LIMITS.passedOverMax),
        waitedMs: someMs,
      }),
      { maxLength: 3, selector: ({ number }) => number },
    ),
    withdrawn: fc.array(safeInteger, { maxLength: 3 }),
    released: fc.array(
      record({
        lock: someLockName,
        slot: someSlot,
        token: safeInteger,
        next: fc.option(someNodeId),
        goesLast: fc.boolean(),
      }),
      { maxLength: 3 },
    ),
  }),
  yield: record({
    kind: fc.constant('yield'),
    isAnswer: fc.boolean(),
    lock: someLockName,
    slot: someSlot,
    token: safeInteger,
    next: fc.option(someNodeId),
  }),
};

/** One generator for each kind of message. A missing kind is a type error. */
export const messagesByKind: {
  readonly [K in Message['kind']]: fc.Arbitrary<Extract<Message, { kind: K }>>;
} = {
  push: record({
    kind: fc.constant('push'),
    entries: someDigestItems,
    checksum: fc.option(uint32),
  }),
  complaint: record({ kind: fc.constant('complaint'), address: someAddress, source: someAddress }),
  who: record({ kind: fc.constant('who'), incarnation: someIncarnation }),
  hello: record({
    kind: fc.constant('hello'),
    wantsAnswer: fc.boolean(),
    clusterName: fc.constantFrom('default', 'other'),
    cluster: fc.option(
      record({
        clusterId: someClusterId,
        hasFormed: fc.boolean(),
        ageMs: fc.nat(600_000),
        hasBaseLease: fc.boolean(),
        mayRun: fc.boolean(),
        silentMs: someFailoverDelayMs,
      }),
    ),
    id: someNodeId,
    nonce: someNonce,
    info: someInfo,
    endedSession: safeInteger,
  }),
  answer: record({
    kind: fc.constant('answer'),
    entries: someDigestItems,
    echo: someCounter,
    liveCount: someMemberCount,
    fleetSize: someMemberCount,
    missedRounds: fc.nat(LIMITS.missedRoundsMax),
    checksum: fc.option(uint32),
  }),
  vouch: record({ kind: fc.constant('vouch'), entries: someDigestItems }),
  news: record({ kind: fc.constant('news'), entries: someDigestItems }),
  call: record({
    kind: fc.constant('call'),
    id: uint32,
    ageMs: someMs,
    rollSize: someMemberCount,
    wanted: someShortIds,
  }),
  roll: record({
    kind: fc.constant('roll'),
    isTakingPart: fc.boolean(),
    ageMs: someMs,
    present: someShortIds,
    echo: someCounter,
  }),
  compare: record({
    kind: fc.constant('compare'),
    checksums: fc.array(uint32, { maxLength: LIMITS.buckets }),
  }),
  'member-request': record({
    kind: fc.constant('member-request'),
    wanted: fc.array(record({ incarnation: someIncarnation, version: fc.nat(5) }), {
      maxLength: LIMITS.entriesMax,
    }),
  }),
  'member-deltas': record({
    kind: fc.constant('member-deltas'),
    isNews: fc.boolean(),
    members: fc.array(
      record({
        identity: fc.option(record({ id: someNodeId, info: someInfo })),
        clusterHash: uint32,
        entry: someDigestItem,
        delta: someDelta,
      }),
      {
        maxLength: 3,
      },
    ),
  }),
  join: record({
    kind: fc.constant('join'),
    clusterName: fc.constantFrom('default', 'other'),
    info: someInfo,
    disowned: fc.array(someClusterId, { maxLength: 3 }),
  }),
  welcome: record({
    ageMs: fc.nat(600_000),
    kind: fc.constant('welcome'),
    hasBaseLease: fc.boolean(),
    clusterId: someClusterId,
    clusterState: fc.option(someClusterState),
    voters: fc.array(someAddress, { maxLength: 7 }),
  }),
  sync: record({
    kind: fc.constant('sync'),
    stateHash: uint32,
    clusterId: someClusterId,
    address: someAddress,
  }),
  refused: record({
    kind: fc.constant('refused'),
    reason: fc.constantFrom(
      'no-cluster',
      'self',
      'cluster-name',
      'outdated',
      'other-cluster',
      'stood-down',
      'full',
    ),
    detail: someText(LIMITS.nameLengthMax),
  }),
  ...relayableByKind,
  relayed: record({
    kind: fc.constant('relayed'),
    originSender: someIncarnation,
    originCounter: someCounter,
    originStateVersion: safeInteger,
    target: fc.option(someNodeId),
    inner: fc.oneof(...Object.values(relayableByKind)) as fc.Arbitrary<Relayed['inner']>,
  }),
  'vote-check': record({ kind: fc.constant('vote-check') }),
  'vote-check-reply': record({
    kind: fc.constant('vote-check-reply'),
    asked: safeInteger,
    incarnation: someIncarnation,
    writeCount: safeInteger,
    use: fc.constantFrom('free', 'new', 'unclear', 'in-use'),
  }),
};

const someMessage: fc.Arbitrary<Message> = fc.oneof(...Object.values(messagesByKind));

/** Wraps the generated messages in envelopes with random headers. */
export function envelopeOf(message: fc.Arbitrary<Message>): fc.Arbitrary<Envelope> {
  return record({
    clusterHash: uint32,
    sender: someIncarnation,
    counter: someCounter,
    load: fc.nat(LIMITS.loadMax),
    stateVersion: safeInteger,
    message,
  });
}

export const someEnvelope: fc.Arbitrary<Envelope> = envelopeOf(someMessage);
