// XAES-256-GCM (https://c2sp.org/XAES-256-GCM) with node:crypto: AES-256-GCM with a nonce of 24 bytes. A key for AES-256-GCM is derived
// from the key and the first half of the nonce; the second half is the nonce of AES-256-GCM. With a constant first half the derived key can
// be cached, and the cost is that of plain AES-256-GCM.

import { type Cipher, createCipheriv, createDecipheriv } from 'node:crypto';

export const KEY_BYTES = 32;
export const HALF_NONCE_BYTES = 12;
export const TAG_BYTES = 16;

const BLOCK_BYTES = 16;
const GCM = { authTagLength: TAG_BYTES } as const;

/** Derives the keys for AES-256-GCM from one key: the KDF of NIST SP 800-108 with CMAC and a single block. */
export class KeyDerivation {
  /** AES-256 in ECB mode, for single blocks. */
  readonly #aes: Cipher;
  /** The subkey K1 of CMAC. */
  readonly #subkey: Uint8Array;

  constructor(key: Uint8Array) {
    this.#aes = createCipheriv('aes-256-ecb', key, null).setAutoPadding(false);
    this.#subkey = doubled(this.#aes.update(new Uint8Array(BLOCK_BYTES)));
  }

  /** `firstHalf`: the first half of the nonce. */
  derive(firstHalf: Uint8Array): Uint8Array {
    const blocks = new Uint8Array(2 * BLOCK_BYTES);
    for (const [i, at] of [0, BLOCK_BYTES].entries()) {
      // A 16-bit counter, the label, and a terminating 0.
      blocks.set([0, i + 1, 0x58, 0], at);
      blocks.set(firstHalf, at + 4);
      for (let j = 0; j < BLOCK_BYTES; j++) blocks[at + j]! ^= this.#subkey[j]!;
    }
    return this.#aes.update(blocks);
  }
}

/** Doubles the block in GF(2^128). */
function doubled(block: Uint8Array): Uint8Array {
  const result = new Uint8Array(BLOCK_BYTES);
  for (let i = 0; i < BLOCK_BYTES; i++) result[i] = (block[i]! << 1) | ((block[i + 1] ?? 0) >> 7);
  if (block[0]! >= 0x80) result[BLOCK_BYTES - 1]! ^= 0x87;
  return result;
}

/** Writes ciphertext and tag to `into` at offset `at`. `key` is a derived key. */
export function encryptInto(
  into: Uint8Array,
  at: number,
  key: Uint8Array,
  secondHalf: Uint8Array,
  plaintext: Uint8Array,
  associated: Uint8Array,
): void {
  const cipher = createCipheriv('aes-256-gcm', key, secondHalf, GCM).setAAD(associated);
  into.set(cipher.update(plaintext), at);
  cipher.final();
  into.set(cipher.getAuthTag(), at + plaintext.length);
}

/** `encrypted`: ciphertext and tag. Returns null if the authentication fails. */
export function decrypt(
  key: Uint8Array,
  secondHalf: Uint8Array,
  encrypted: Uint8Array,
  associated: Uint8Array,
): Uint8Array | null {
  const tagAt = encrypted.length - TAG_BYTES;
  if (tagAt < 0) return null;
  const decipher = createDecipheriv('aes-256-gcm', key, secondHalf, GCM)
    .setAAD(associated)
    .setAuthTag(encrypted.subarray(tagAt));
  const plaintext = decipher.update(encrypted.subarray(0, tagAt));
  // An exception without a stack trace is cheaper, and attackers can send many forged packets.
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
