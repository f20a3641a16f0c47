// Fuzzes decryption, the codec and the node with random bytes. A sender without the key can't
// change anything, and a sender with the key can't crash an agent.
//
// @module-tag slow

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Key, PacketCipher } from '../../src/network/encryption/index.ts';
import { decode, encodeFrame } from '../../src/network/wire/index.ts';
import { type Message, Random } from '../../src/quorum/index.ts';
import type { SimulatedAgent } from '../simulator/script/cluster.ts';
import { type EncryptedCluster, recordedBootstrap } from '../simulator/script/encrypted-cluster.ts';
import { messagesByKind } from '../support/data/arbitraries.ts';

/**
 * Takes a cluster through bootstrap, joins, a partition and a restart, to capture nearly every kind
 * of message.
 */
function recorded(): { readonly cluster: EncryptedCluster; readonly all: SimulatedAgent[] } {
  const { cluster, all, seeds } = recordedBootstrap((i) => i !== 5);
  const [n1, n2, n3, n4, n5] = all;
  cluster.pass(20_000);
  // n1 and n2 can't hear each other, so both propose to end n4's session.
  cluster.cut([n1], [n2]);
  cluster.pass(10_000);
  n4.pause();
  cluster.pass(10_000);
  cluster.heal();
  n4.resume();
  cluster.pass(10_000);
  n5.command({ kind: 'voters', remove: 'n4' });
  cluster.pass(10_000);
  const [hello] = cluster.plain.filter(({ bytes }) =>
    decode(bytes).envelopes.some(
      ({ message }) => message.kind === 'hello' && message.id === n2.node.id,
    ),
  );
  n2.crash();
  const again = cluster.restart(n2, { seeds });
  cluster.pass(10_000);
  // A packet from n2's previous process.
  cluster.deliverEncrypted(n1, hello!);
  cluster.pass(100);
  cluster.isCapturing = false;
  const captured = cluster.plain.flatMap(({ bytes }) => decode(bytes).envelopes);
  const [header] = captured;
  const missingKinds = Object.entries(messagesByKind).filter(
    ([kind]) => !captured.some(({ message }) => message.kind === kind),
  );
  for (const message of missingKinds.flatMap(([, some]) =>
    fc.sample<Message>(some, { seed: 1, numRuns: 20 }),
  )) {
    cluster.plain.push({ use: 'datagram', bytes: encodeFrame({ ...header!, message }) });
  }
  return { cluster, all: [n1, again, n3, n4, n5] };
}

/** Flips a bit, changes a byte, truncates the packet, or appends the end of another packet. */
function mutated(bytes: Uint8Array, other: Uint8Array, random: Random): Uint8Array {
  const at = random.below(bytes.length);
  const kind = random.below(4);
  if (kind === 2) return bytes.slice(0, at);
  if (kind === 3) return Uint8Array.from([...bytes.subarray(0, at), ...other.subarray(at)]);
  const changed = Uint8Array.from(bytes);
  changed[at] = kind === 0 ? changed[at]! ^ (1 << random.below(8)) : random.below(256);
  return changed;
}

describe('random bytes', () => {
  const { cluster, all } = recorded();
  const random = new Random(2);
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;

  test('without the key change nothing, and get an answer of at most 16 bytes', () => {
    const target = all[0]!;
    const state = (): unknown[] => [
      target.events.length,
      target.savedStates.length,
      target.node.revision,
      cluster.datagramCount,
      target.node.state,
    ];
    const before = state();
    const refusedBefore = cluster.refusedCount;
    const COUNT = 20_000;

    for (let i = 0; i < COUNT; i++) {
      const { use, bytes } = pick(cluster.encrypted);
      const other = pick(cluster.encrypted);
      const kind = random.below(3);
      let forged: Uint8Array;
      if (kind === 0) {
        forged = Uint8Array.from({ length: random.below(1300) }, () => random.below(256));
      } else if (kind === 1) {
        forged = new PacketCipher().encrypt(pick(cluster.plain).bytes, Key.LOOPBACK, { kind: use });
      } else {
        forged = mutated(bytes, other.bytes, random);
      }

      // A mutation can happen to reproduce a genuine packet.
      if ([bytes, other.bytes].some((whole) => Buffer.compare(forged, whole) === 0)) continue;
      cluster.deliver(target, { use, bytes: forged }, (answer) =>
        expect(answer.length).toBeLessThanOrEqual(16),
      );
    }
    expect(cluster.refusedCount - refusedBefore).toBeGreaterThan(COUNT * 0.9);
    expect(state()).toEqual(before);
  });

  test('with the key cause no exception', () => {
    // The invariants assume that whoever has the key is honest (assumption 5). A voter only renews
    // its promise for a higher counter (`Acceptor.acknowledge`), so that duplicates can't keep a
    // dead session open. After a forged one, its acks for real heartbeats promise nothing.
    cluster.switchOff({
      'I1-failed-means-over': 'a forged counter from the future makes real heartbeats look old',
      'I5-one-leader': 'the same forgery gets a leader declared failed',
      'I4-I6-I8-leases-stand-on-acks':
        "the ack of a forged heartbeat from the future hides the real ones in the checker's ledger",
    });

    for (let i = 0; i < 5_000; i++) {
      const { use, bytes } = pick(cluster.plain);
      let forged = bytes;
      for (let times = random.below(4); times > 0 && forged.length > 0; times--) {
        forged = mutated(forged, pick(cluster.plain).bytes, random);
      }
      const target = pick(all);
      cluster.deliverEncrypted(target, { use, bytes: forged });
      if (i % 20 === 0) cluster.pass(20);
      // A member that has the key can make another one exit (see security.md).
      if (target.exit !== null) all[all.indexOf(target)] = cluster.restart(target);
    }

    // We only check that no agent throws. Forged votes and counters may well keep the cluster from
    // recovering.
    cluster.pass(10_000);
  });
});
