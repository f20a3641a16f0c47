// The envelope of a version probe, in which two agents tell each other their names and versions.
//
// Suppose host A is upgraded to a release that B can't understand. Each would see the other fall
// silent, and the operator would go looking for a firewall. To name the real cause, the two need
// one exchange that works across all versions. So THIS FORMAT IS FROZEN, along with what it rests
// on: the TCP framing, key ids and XAES-256-GCM. It has no version byte, and shares nothing with
// envelope.ts, which is free to change.
//
//   offset  bytes  field
//        0      1  'I'
//        1      3  key id
//        4     24  random nonce
//       28      …  ciphertext, then the 16-byte tag
//
// The tag also covers the header and, in an answer, the header of the request. An answer is
// therefore fresh, but a request may be a recording. agent/peers/incompatible-peers.ts defines the
// content, and only believes answers.

import { randomFillSync } from 'node:crypto';
import { KEY_ID_BYTES, type Key } from './cluster-key.ts';
import type { Ring } from './ring.ts';
import { decrypt, encryptInto, HALF_NONCE_BYTES, TAG_BYTES } from './xaes.ts';

const VERSION_PROBE = 0x49;
const NONCE_AT = 1 + KEY_ID_BYTES;
const SECOND_HALF_AT = NONCE_AT + HALF_NONCE_BYTES;
const CIPHERTEXT_AT = SECOND_HALF_AT + HALF_NONCE_BYTES;
const PROBE_BYTES_MAX = 1024;

export function isVersionProbe(bytes: Uint8Array): boolean {
  return bytes[0] === VERSION_PROBE;
}

/** Encrypts a request, or the answer to `request`. */
export function encryptProbe(packet: Uint8Array, key: Key, request?: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(CIPHERTEXT_AT + packet.length + TAG_BYTES);
  bytes[0] = VERSION_PROBE;
  bytes.writeUIntBE(key.id, 1, KEY_ID_BYTES);
  randomFillSync(bytes.subarray(NONCE_AT, CIPHERTEXT_AT));
  encryptInto(
    bytes,
    CIPHERTEXT_AT,
    key.derive(bytes.subarray(NONCE_AT, SECOND_HALF_AT)),
    bytes.subarray(SECOND_HALF_AT, CIPHERTEXT_AT),
    packet,
    headersOf(bytes, request),
  );
  return bytes;
}

/** Decrypts a request, or the answer to `request`. Returns null unless it is authentic. */
export function decryptProbe(
  bytes: Uint8Array,
  ring: Ring,
  request?: Uint8Array,
): { readonly packet: Uint8Array; readonly key: Key } | null {
  if (bytes.length <= CIPHERTEXT_AT + TAG_BYTES || bytes.length > PROBE_BYTES_MAX) return null;
  const key = ring.get(Buffer.from(bytes).readUIntBE(1, KEY_ID_BYTES))?.key;
  if (key === undefined) return null;
  const packet = decrypt(
    key.derive(bytes.subarray(NONCE_AT, SECOND_HALF_AT)),
    bytes.subarray(SECOND_HALF_AT, CIPHERTEXT_AT),
    bytes.subarray(CIPHERTEXT_AT),
    headersOf(bytes, request),
  );
  return packet === null ? null : { packet, key };
}

function headersOf(bytes: Uint8Array, request: Uint8Array = new Uint8Array(0)): Uint8Array {
  return Buffer.concat([bytes.subarray(0, CIPHERTEXT_AT), request.subarray(0, CIPHERTEXT_AT)]);
}
