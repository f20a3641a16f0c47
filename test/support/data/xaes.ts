// The randomized XAES-256-GCM test, whose expected hashes are at https://c2sp.org/XAES-256-GCM.

import { createHash } from 'node:crypto';
import { encryptInto, KeyDerivation, TAG_BYTES } from '../../../src/network/encryption/xaes.ts';

export function encrypt(
  key: Uint8Array,
  nonce: Uint8Array,
  plaintext: Uint8Array,
  associated: Uint8Array,
): Buffer {
  const encrypted = Buffer.alloc(plaintext.length + TAG_BYTES);
  encryptInto(
    encrypted,
    0,
    new KeyDerivation(key).derive(nonce.subarray(0, 12)),
    nonce.subarray(12),
    plaintext,
    associated,
  );
  return encrypted;
}

/**
 * Reads keys, nonces and plaintexts from one SHAKE-128 stream, and hashes the results with another.
 */
export function accumulated(count: number): string {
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
    const associated = take(take(1)[0]!);
    hash.update(encrypt(key, nonce, plaintext, associated));
  }
  if (offset > stream.length) throw new Error('the stream was too short');
  return hash.digest('hex');
}
