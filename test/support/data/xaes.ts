// Helpers for checking our XAES-256-GCM encryption against the test vectors in its specification,
// https://c2sp.org/XAES-256-GCM.

import { createHash } from 'node:crypto';
import { encryptInto, KeyDerivation, TAG_BYTES } from '../../../src/network/encryption/xaes.ts';

/** Encrypts `plaintext` under a 24-byte nonce, and returns the ciphertext followed by its tag. */
export function encrypt(
  key: Uint8Array,
  nonce: Uint8Array,
  plaintext: Uint8Array,
  associatedData: Uint8Array,
): Buffer {
  const encrypted = Buffer.alloc(plaintext.length + TAG_BYTES);
  encryptInto(
    encrypted,
    0,
    new KeyDerivation(key).derive(nonce.subarray(0, 12)),
    nonce.subarray(12),
    plaintext,
    associatedData,
  );
  return encrypted;
}

/**
 * Runs the specification's accumulated randomized test: encrypts `count` pseudorandom inputs, and
 * returns one hash of all the results. The inputs come from a SHAKE-128 stream, so the hash is the
 * same for every correct implementation.
 */
export function accumulatedHash(count: number): string {
  const stream = createHash('shake128', { outputLength: count * 320 + 10_000 }).digest();
  const hash = createHash('shake128', { outputLength: 32 });
  let offset = 0;
  const take = (length: number): Buffer => {
    offset += length;
    return stream.subarray(offset - length, offset);
  };
  for (let i = 0; i < count; i++) {
    const key = take(32);
    const nonce = take(24);
    const plaintext = take(take(1)[0]!);
    const associatedData = take(take(1)[0]!);
    hash.update(encrypt(key, nonce, plaintext, associatedData));
  }
  if (offset > stream.length) throw new Error('the stream was too short');
  return hash.digest('hex');
}
