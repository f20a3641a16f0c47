// Hashes of agent processes (see `Incarnation`), cluster ids and the cluster state. The hashes
// needn't be cryptographic: every packet is authenticated, so an outsider can't send us input that
// was crafted to collide.

/**
 * An *incarnation* identifies one run of an agent. It is a hash of the member's id and a random
 * nonce, so a restart keeps the id but changes the incarnation. Incarnations don't say which run is
 * newer.
 *
 * The 64 bits are split into two unsigned halves, because a JavaScript number holds only 53 bits
 * and bigints are slow.
 */
export interface Incarnation {
  readonly lo: number;
  readonly hi: number;
}

/** In a `who` message, this stands for whichever process is at the recipient's address. */
export const NO_INCARNATION: Incarnation = { lo: 0, hi: 0 };

export function sameIncarnation(a: Incarnation, b: Incarnation): boolean {
  return a.lo === b.lo && a.hi === b.hi;
}

/** The finalizer of MurmurHash3: each input bit flips about half of the output bits. */
export function mix32(value: number): number {
  let h = value | 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

export function hash32(text: string, seed: number): number {
  let h = seed | 0;
  for (let i = 0; i < text.length; i++) {
    h = Math.imul(h ^ text.charCodeAt(i), 0x5bd1e995);
    h ^= h >>> 15;
  }
  return mix32(h ^ text.length);
}

/** Returns a 64-bit hash of any text, in the form of an `Incarnation`. */
export function hash64(text: string): Incarnation {
  return { lo: hash32(text, 0x9747b28c), hi: hash32(text, 0x3c6ef372) };
}

/**
 * Caches the results of `hashOfData`. Each version of the cluster state reuses most of the previous
 * version's objects, so only the objects that changed have to be hashed again.
 */
const hashCache = new WeakMap<object, number>();

/** Hashes immutable, JSON-like data. The order of an object's properties doesn't matter. */
export function hashOfData(data: unknown): number {
  if (typeof data !== 'object' || data === null) {
    return hash32(`${typeof data} ${data}`, 0x1b873593);
  }
  const cached = hashCache.get(data);
  if (cached !== undefined) return cached;

  const isList = Array.isArray(data);
  let hash = isList ? 1 : 2;
  for (const [key, value] of Object.entries(data)) {
    const entryHash = mix32(hash32(key, hashOfData(value)));
    hash = isList ? mix32(hash ^ entryHash) : (hash + entryHash) >>> 0;
  }
  hashCache.set(data, hash);
  return hash;
}

/** Returns a string for the incarnation, to use as the key of a Map. */
export function keyOf({ lo, hi }: Incarnation): string {
  return `${hi} ${lo}`;
}

/**
 * Like `keyOf`, but returns a number, which is faster. It has 53 of the 64 bits, so the odds of a
 * collision among 16,384 members are about 1 in 70 million.
 */
export function shortKeyOf({ lo, hi }: Incarnation): number {
  return (hi & (2 ** 21 - 1)) * 2 ** 32 + lo;
}
