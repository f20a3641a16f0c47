// XAES-256-GCM (https://c2sp.org/XAES-256-GCM), built on node:crypto.
//
// A whole cluster shares one key, so a nonce needs both a random sender id and a packet number. The
// 12-byte nonce of plain AES-GCM is too short for that. XAES has 24 bytes: the first half derives a
// *GCM key*, and the second half is the ordinary GCM nonce. While the first half stays the same,
// the GCM key can be cached, and XAES costs no more than plain GCM.

import { type Cipher, createCipheriv, createDecipheriv } from 'node:crypto';

export const KEY_BYTES = 32;
export const HALF_NONCE_BYTES = 12;
export const TAG_BYTES = 16;

const BLOCK_BYTES = 16;
const GCM_OPTIONS = { authTagLength: TAG_BYTES } as const;

/** Derives GCM keys from a cluster key, using the NIST SP 800-108 KDF with single-block CMAC. */
export class KeyDerivation {
  /** AES-256 in ECB mode, for single blocks. */
  readonly #aes: Cipher;
  /** K1 in the specification. */
  readonly #cmacSubkey: Uint8Array;

  constructor(key: Uint8Array) {
    this.#aes = createCipheriv('aes-256-ecb', key, null).setAutoPadding(false);
    this.#cmacSubkey = doubleBlock(this.#aes.update(new Uint8Array(BLOCK_BYTES)));
  }

  /** Derives the GCM key for the first half of a nonce. */
  derive(firstHalf: Uint8Array): Uint8Array {
    const blocks = new Uint8Array(2 * BLOCK_BYTES);
    for (const [i, offset] of [0, BLOCK_BYTES].entries()) {
      // Each block starts with a 16-bit counter, the label 'X', and a zero byte.
      blocks.set([0, i + 1, 0x58, 0], offset);
      blocks.set(firstHalf, offset + 4);
      for (let j = 0; j < BLOCK_BYTES; j++) blocks[offset + j]! ^= this.#cmacSubkey[j]!;
    }
    return this.#aes.update(blocks);
  }
}

/** Doubles the block in GF(2^128). */
function doubleBlock(block: Uint8Array): Uint8Array {
  const result = new Uint8Array(BLOCK_BYTES);
  for (let i = 0; i < BLOCK_BYTES; i++) result[i] = (block[i]! << 1) | ((block[i + 1] ?? 0) >> 7);
  if (block[0]! >= 0x80) result[BLOCK_BYTES - 1]! ^= 0x87;
  return result;
}

/**
 * Encrypts `plaintext`, and writes the ciphertext and tag to `target` at `offset`. `gcmKey` is
 * derived from the first half of the nonce, and `secondHalf` is the rest of the nonce.
 */
export function encryptInto(
  target: Uint8Array,
  offset: number,
  gcmKey: Uint8Array,
  secondHalf: Uint8Array,
  plaintext: Uint8Array,
  associatedData: Uint8Array,
): void {
  const cipher = createCipheriv('aes-256-gcm', gcmKey, secondHalf, GCM_OPTIONS).setAAD(
    associatedData,
  );
  target.set(cipher.update(plaintext), offset);
  cipher.final();
  target.set(cipher.getAuthTag(), offset + plaintext.length);
}

/**
 * Decrypts `encrypted`, which is the ciphertext followed by the tag. Returns null if authentication
 * fails.
 */
export function decrypt(
  gcmKey: Uint8Array,
  secondHalf: Uint8Array,
  encrypted: Uint8Array,
  associatedData: Uint8Array,
): Uint8Array | null {
  const tagOffset = encrypted.length - TAG_BYTES;
  if (tagOffset < 0) return null;
  const decipher = createDecipheriv('aes-256-gcm', gcmKey, secondHalf, GCM_OPTIONS)
    .setAAD(associatedData)
    .setAuthTag(encrypted.subarray(tagOffset));
  const plaintext = decipher.update(encrypted.subarray(0, tagOffset));
  // Node reports a bad tag by throwing. Skip the stack trace, so a flood of forgeries stays cheap.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    decipher.final();
    return plaintext;
  } catch {
    return null;
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
