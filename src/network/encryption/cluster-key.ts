// A cluster key and its short id. Packets, the cluster state and CLI commands refer to a key by its
// id, which is not secret. The key itself never appears in a log or an API response. The agent only
// writes it to key files and sends it to other members.

import { createHmac, randomBytes } from 'node:crypto';
import { KEY_BYTES, KeyDerivation } from './xaes.ts';

/** Stands for "no key", as when the cluster hasn't chosen one yet. No real key has this id. */
export const NO_KEY = 0;
export const KEY_ID_BYTES = 3;

export class Key {
  /** A well-known key for agents that only listen on loopback, as when trying quorate out. */
  static readonly LOOPBACK = new Key(Buffer.alloc(KEY_BYTES, 'loopback'));

  readonly id: number;
  readonly #secret: Buffer;
  readonly #derivation: KeyDerivation;

  private constructor(secret: Buffer) {
    this.#secret = secret;
    this.#derivation = new KeyDerivation(secret);
    this.id = createHmac('sha256', secret)
      .update('quorate key id')
      .digest()
      .readUIntBE(0, KEY_ID_BYTES);
  }

  static generate(): Key {
    for (;;) {
      const key = new Key(randomBytes(KEY_BYTES));
      if (key.id !== NO_KEY) return key;
    }
  }

  /** Parses the output of `openssl rand -base64 32`. Returns null if it is not a key. */
  static parse(text: string): Key | null {
    if (!/^[A-Za-z0-9+/]{43}=$/.test(text)) return null;
    const key = new Key(Buffer.from(text, 'base64'));
    return key.id === NO_KEY ? null : key;
  }

  /** Returns the secret itself, in the base64 form that `parse` reads. */
  reveal(): string {
    return this.#secret.toString('base64');
  }

  /** Derives the AES-GCM key for nonces that begin with `firstHalf` (see xaes.ts). */
  derive(firstHalf: Uint8Array): Uint8Array {
    return this.#derivation.derive(firstHalf);
  }
}

/** Formats a key id as the six hex digits that users see. */
export function keyIdText(id: number): string {
  return id.toString(16).padStart(2 * KEY_ID_BYTES, '0');
}

/** Parses the output of `keyIdText`. Returns null if `text` is not a key id. */
export function parseKeyId(text: string): number | null {
  return /^[0-9a-f]{6}$/i.test(text) ? Number.parseInt(text, 16) : null;
}
