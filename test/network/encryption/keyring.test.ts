// Tests the text format of keyrings and key files, and what happens to replaced keys.

import { randomBytes } from 'node:crypto';
import { inspect } from 'node:util';
import { describe, expect, test } from 'vitest';
import {
  type HeldKey,
  KEPT_MS,
  KEYS_MAX,
  Key,
  Keyring,
  keyIdText,
  parseKeyId,
} from '../../../src/network/encryption/index.ts';

function keyringOf(text: string): Keyring {
  const read = Keyring.parse(text);
  if (read.kind === 'unreadable') throw new Error(read.reason);
  return read.keyring;
}

describe('a key file', () => {
  test('can be created by openssl, and contain comments', () => {
    const text = randomBytes(32).toString('base64');
    const keyring = keyringOf(`# for the cluster in Bern\n\n${text}\n`);
    expect(keyring.all).toHaveLength(1);
    expect(keyring.first).toMatchObject({
      id: Key.parse(text)?.id,
      sinceMs: null,
      dropAtMs: null,
      isShared: false,
    });
  });

  test.each([
    ['nothing', '', 'it contains no key'],
    [
      'a key that is cut short',
      randomBytes(32).toString('base64').slice(0, 40),
      'line 1 is not a key, which has 44 characters of base64',
    ],
    ['a page', '<html>\n', 'line 1 is not a key, which has 44 characters of base64'],
    [
      'one key twice',
      `${'A'.repeat(43)}=\n${'A'.repeat(43)}=`,
      `line 2 repeats the key ${keyIdText(Key.parse(`${'A'.repeat(43)}=`)!.id)}`,
    ],
    ['a time that is none', `${'A'.repeat(43)}= since=yesterday`, 'line 1 has an invalid time'],
    [
      'too many',
      Array.from({ length: KEYS_MAX + 1 }, () => randomBytes(32).toString('base64')).join('\n'),
      `it has ${KEYS_MAX + 1} keys, and ${KEYS_MAX} is the maximum`,
    ],
  ])('with %s is refused, and the reason quotes nothing of it', (_title, text, reason) => {
    expect(Keyring.parse(text)).toEqual({ kind: 'unreadable', reason });
  });
});

describe('a keyring', () => {
  const [old, next] = [Key.generate(), Key.generate()];
  const heldOf = (key: Key, isShared: boolean): HeldKey => ({
    id: key.id,
    key,
    sinceMs: 2000,
    dropAtMs: null,
    isShared,
  });
  const both = Keyring.of(old, 1000).add(heldOf(next, true))!;

  test('survives a round trip', () => {
    const used = both.switchTo(next.id, 3000);
    expect(
      keyringOf(used.toText()).all.map(({ key, ...held }) => ({ ...held, secret: key.reveal() })),
    ).toEqual([
      { id: next.id, sinceMs: 2000, dropAtMs: null, isShared: true, secret: next.reveal() },
      {
        id: old.id,
        sinceMs: 1000,
        dropAtMs: 3000 + KEPT_MS,
        isShared: false,
        secret: old.reveal(),
      },
    ]);
  });

  test('keeps the old key for a day', () => {
    const used = both.switchTo(next.id, 3000);
    expect(used.withoutExpired(3000 + KEPT_MS - 1).get(old.id)).toBeDefined();
    expect(used.withoutExpired(3000 + KEPT_MS).all.map(({ id }) => id)).toEqual([next.id]);
    expect(used.drop(next.id).first.id).toBe(next.id);
    expect(used.drop(old.id).get(old.id)).toBeUndefined();
    expect(used.add(heldOf(old, false))!.get(old.id)).toMatchObject({ dropAtMs: null });
    expect(used.switchTo(old.id, 4000).first).toMatchObject({ id: old.id, dropAtMs: null });
  });

  test('that is full drops the oldest replaced key', () => {
    let keyring = both;
    const used = Array.from({ length: KEYS_MAX }, () => Key.generate());
    for (const [i, key] of used.entries()) {
      keyring = keyring.add(heldOf(key, true))!.switchTo(key.id, 3000 + i);
    }
    expect(keyring.all).toHaveLength(KEYS_MAX);
    expect(keyring.first.id).toBe(used.at(-1)!.id);
    expect(keyring.get(old.id)).toBeUndefined();

    let full = Keyring.of(old, 1000);
    while (full.all.length < KEYS_MAX) full = full.add(heldOf(Key.generate(), false))!;
    expect(full.add(heldOf(next, false))).toBeNull();
  });

  test('never shows a key in logs or JSON', () => {
    const secret = old.reveal();
    expect(inspect(both, { depth: 9, showHidden: true })).not.toContain(secret.slice(0, 8));
    expect(JSON.stringify(both)).not.toContain(secret.slice(0, 8));
  });
});

test('key ids can be parsed', () => {
  for (const id of [0, 1, 0xa1b2c3, 0xffffff]) expect(parseKeyId(keyIdText(id))).toBe(id);
  for (const text of ['', 'a1b2c', 'a1b2c3d', 'xyzxyz', Key.generate().reveal()]) {
    expect(parseKeyId(text)).toBeNull();
  }
});
