// Tests which encrypted packets are accepted and why the others aren't, and that nobody can read or
// alter one without the key.

import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  CIPHER_OVERHEAD_BYTES,
  type DecryptResult,
  Key,
  Keyring,
  PacketCipher,
  PROTOCOL_VERSION,
  type ReplayWindowId,
} from '../../../src/network/encryption/index.ts';

const key = Key.generate();
const keyring = Keyring.of(key, 0);
const packet = Buffer.from('a packet with the name host-1 and the address 10.77.0.1');
const DATAGRAM = { kind: 'datagram' } as const;
const QUESTION = { kind: 'question' } as const;

function outcomeOf(opened: DecryptResult): string {
  if (opened.kind === 'stale') return 'stale';
  return opened.kind === 'opened' ? Buffer.from(opened.packet).toString() : opened.reason;
}

function datagramFor({ replayWindow }: { readonly replayWindow: ReplayWindowId }): Uint8Array {
  return new PacketCipher().encrypt(packet, key, { kind: 'datagram', replayWindow });
}

function altered(bytes: Uint8Array, at: number): Uint8Array {
  return Uint8Array.from(bytes, (byte, i) => (i === at ? byte ^ 1 : byte));
}

describe('an encrypted packet', () => {
  test('is 44 bytes longer, and can be decrypted with the key', () => {
    const receiver = new PacketCipher();
    const bytes = datagramFor(receiver);
    expect(bytes.length).toBe(packet.length + CIPHER_OVERHEAD_BYTES);
    expect(CIPHER_OVERHEAD_BYTES).toBe(44);
    for (let at = 0; at + 4 <= packet.length; at++) {
      expect(Buffer.from(bytes).includes(packet.subarray(at, at + 4))).toBe(false);
    }
    expect(outcomeOf(receiver.decrypt(bytes, keyring, DATAGRAM))).toBe(packet.toString());
  });

  test('is rejected if any bit was changed', () => {
    const receiver = new PacketCipher();
    const bytes = datagramFor(receiver);
    for (let at = 0; at < bytes.length; at++) {
      expect(receiver.decrypt(altered(bytes, at), keyring, DATAGRAM).kind, `byte ${at}`).toBe(
        'unopened',
      );
    }
    for (let length = 0; length < bytes.length; length++) {
      expect(receiver.decrypt(bytes.subarray(0, length), keyring, DATAGRAM).kind).toBe('unopened');
    }
    expect(receiver.decrypt(bytes, keyring, DATAGRAM).kind).toBe('opened');
  });

  test('is rejected for another purpose', () => {
    const [asker, answerer, receiver] = [
      new PacketCipher(),
      new PacketCipher(),
      new PacketCipher(),
    ];
    const [question, other] = [
      asker.encrypt(packet, key, QUESTION),
      asker.encrypt(packet, key, QUESTION),
    ];
    const answer = answerer.encrypt(packet, key, { kind: 'answer', question });

    expect(outcomeOf(receiver.decrypt(question, keyring, DATAGRAM))).toBe('forged');
    expect(outcomeOf(receiver.decrypt(answer, keyring, DATAGRAM))).toBe('forged');
    expect(outcomeOf(receiver.decrypt(answer, keyring, QUESTION))).toBe('forged');
    expect(outcomeOf(asker.decrypt(answer, keyring, { kind: 'answer', question: other }))).toBe(
      'forged',
    );
    expect(outcomeOf(asker.decrypt(answer, keyring, { kind: 'answer', question }))).toBe(
      packet.toString(),
    );
  });
});

test('random bytes never throw', () => {
  const receiver = new PacketCipher();
  const id = Buffer.alloc(3);
  id.writeUIntBE(key.id, 0, 3);
  const question = new PacketCipher().encrypt(packet, key, QUESTION);

  // Start from valid bytes, since most random packets would fail the very first checks.
  const start = [0x51, PROTOCOL_VERSION];
  const heads = fc.constantFrom<number[]>(
    [],
    start,
    [...start, ...id],
    [0x4b, PROTOCOL_VERSION, ...id],
    [...start, 0, 0, 0],
  );

  fc.assert(
    fc.property(heads, fc.uint8Array({ maxLength: 200 }), (head, rest) => {
      const bytes = Uint8Array.from([...head, ...rest]);
      for (const use of [DATAGRAM, QUESTION, { kind: 'answer', question } as const]) {
        expect(receiver.decrypt(bytes, keyring, use).kind).toBe('unopened');
      }
    }),
    { numRuns: 2000 },
  );
});

describe('rejected packets', () => {
  const encrypted = new PacketCipher().encrypt(packet, key, DATAGRAM);
  test.each<[string, Uint8Array, string]>([
    ['nothing at all', new Uint8Array(0), 'too-short'],
    ['another protocol', Uint8Array.from(encrypted).fill(0, 0, 1), 'unknown-protocol'],
    [
      'the protocol of the version before',
      Uint8Array.from(encrypted, (byte, at) => (at === 1 ? 1 : byte)),
      'unsupported-version',
    ],
    [
      'the version before the key',
      new PacketCipher().encrypt(packet, Key.generate(), DATAGRAM).fill(PROTOCOL_VERSION + 1, 1, 2),
      'unsupported-version',
    ],
    [
      'one with the key of loopback',
      new PacketCipher().encrypt(packet, Key.LOOPBACK, DATAGRAM),
      'unknown-key',
    ],
    [
      'one with another key',
      new PacketCipher().encrypt(packet, Key.generate(), DATAGRAM),
      'unknown-key',
    ],
    ['a header without a packet', encrypted.subarray(0, CIPHER_OVERHEAD_BYTES), 'too-short'],
  ])('%s', (_title, bytes, outcome) => {
    expect(outcomeOf(new PacketCipher().decrypt(bytes, keyring, DATAGRAM))).toBe(outcome);
  });
});

describe('a replayed packet', () => {
  const receiver = new PacketCipher();
  const newSender = (): Uint8Array[] => {
    const sender = new PacketCipher();
    return Array.from({ length: 300 }, () =>
      sender.encrypt(packet, key, { kind: 'datagram', replayWindow: receiver.replayWindow }),
    );
  };

  test('is rejected', () => {
    const sent = newSender();
    for (const bytes of sent) {
      expect(receiver.decrypt(bytes, keyring, DATAGRAM).kind).toBe('opened');
    }
    for (const bytes of sent) {
      expect(outcomeOf(receiver.decrypt(bytes, keyring, DATAGRAM))).toBe('replayed');
    }
  });

  test('is accepted the first time, even if others overtook it', () => {
    const sent = newSender();
    for (let i = 0; i + 9 < sent.length; i += 10) {
      for (const bytes of sent.slice(i, i + 10).reverse()) {
        expect(receiver.decrypt(bytes, keyring, DATAGRAM).kind).toBe('opened');
      }
    }
  });

  test('cannot be blocked by a forged packet', () => {
    const sent = newSender();
    for (const bytes of sent) receiver.decrypt(altered(bytes, bytes.length - 1), keyring, DATAGRAM);
    for (const bytes of sent) {
      expect(receiver.decrypt(bytes, keyring, DATAGRAM).kind).toBe('opened');
    }
  });
});

describe('a recorded packet', () => {
  let wallClockMs = 1_800_000_000_000;
  const newReceiver = (): PacketCipher =>
    new PacketCipher({ wallClockMs: () => wallClockMs, drawReplayWindowId: () => randomBytes(8) });

  test('is rejected by another agent, and after a restart', () => {
    const bytes = datagramFor(newReceiver());
    expect(outcomeOf(newReceiver().decrypt(bytes, keyring, DATAGRAM))).toBe('stale');
  });

  test('that never arrived is accepted for at most 20 minutes', () => {
    const receiver = newReceiver();
    const bytes = Array.from({ length: 3 }, () => datagramFor(receiver));
    wallClockMs += 11 * 60_000;
    expect(outcomeOf(receiver.decrypt(bytes[0]!, keyring, DATAGRAM))).toBe(packet.toString());
    wallClockMs += 10 * 60_000;
    expect(outcomeOf(receiver.decrypt(bytes[1]!, keyring, DATAGRAM))).toBe('stale');

    // The process was paused for an hour.
    const late = datagramFor(receiver);
    wallClockMs += 60 * 60_000;
    expect(outcomeOf(receiver.decrypt(late, keyring, DATAGRAM))).toBe('stale');
  });

  test('is rejected even after many other senders', () => {
    const receiver = newReceiver();
    const first = datagramFor(receiver);
    expect(receiver.decrypt(first, keyring, DATAGRAM).kind).toBe('opened');
    for (let i = 0; i < 10_000; i++) receiver.decrypt(datagramFor(receiver), keyring, DATAGRAM);
    expect(outcomeOf(receiver.decrypt(first, keyring, DATAGRAM))).toBe('stale');
    expect(receiver.decrypt(datagramFor(receiver), keyring, DATAGRAM).kind).toBe('opened');
  });
});

describe('a nonce', () => {
  const nonceOf = (bytes: Uint8Array): string => Buffer.from(bytes.subarray(5, 20)).toString('hex');

  test('is never reused if the clock goes back', () => {
    let wallClockMs = 1_800_000_000_000;
    const sender = new PacketCipher({
      wallClockMs: () => wallClockMs,
      drawReplayWindowId: () => Buffer.alloc(8, 1),
    });
    const nonces = Array.from({ length: 1000 }, (_, i) => {
      if (i % 100 === 99) wallClockMs -= 600_000;
      return nonceOf(sender.encrypt(packet, key, DATAGRAM));
    });
    expect(new Set(nonces).size).toBe(nonces.length);
    expect([...nonces].sort()).toEqual(nonces);
  });

  test('is never reused after a restored memory snapshot', () => {
    let wallClockMs = 1_800_000_000_000;
    // Both resume from the same memory snapshot, so they have the same replay window.
    const [before, after] = [1, 2].map(
      () =>
        new PacketCipher({
          wallClockMs: () => wallClockMs,
          drawReplayWindowId: () => Buffer.alloc(8, 1),
        }),
    ) as [PacketCipher, PacketCipher];

    const used = Array.from({ length: 100 }, () => nonceOf(before.encrypt(packet, key, DATAGRAM)));
    wallClockMs += 1000;
    for (let i = 0; i < 100; i++) {
      expect(used).not.toContain(nonceOf(after.encrypt(packet, key, DATAGRAM)));
    }
  });
});

test('a key that was replaced by another with the same id is no longer used', () => {
  const byId = new Map<number, Key>();
  let real = Key.generate();
  while (!byId.has(real.id)) {
    byId.set(real.id, real);
    real = Key.generate();
  }
  const planted = byId.get(real.id)!;
  const [host, attacker] = [new PacketCipher(), new PacketCipher()];
  const send = (from: PacketCipher, used: Key, to: PacketCipher, held: Key): string => {
    const bytes = from.encrypt(packet, used, { kind: 'datagram', replayWindow: to.replayWindow });
    return to.decrypt(bytes, Keyring.of(held, 0), DATAGRAM).kind;
  };
  expect(send(attacker, planted, host, planted)).toBe('opened');
  expect(send(host, planted, attacker, planted)).toBe('opened');

  expect(send(attacker, planted, host, real)).toBe('unopened');
  expect(send(host, real, attacker, planted)).toBe('unopened');
});
