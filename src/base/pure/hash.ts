// Hashes for the incarnations of processes, for cluster ids and for the cluster state. They are not cryptographic, because encryption already
// authenticates all packets.

/** Two unsigned 32-bit halves, because numbers only have 53 bits, and bigints are slow. */
export interface Incarnation {
  readonly lo: number;
  readonly hi: number;
}

export const NO_INCARNATION: Incarnation = { lo: 0, hi: 0 };

export function sameIncarnation(a: Incarnation, b: Incarnation): boolean {
  return a.lo === b.lo && a.hi === b.hi;
}

// The finalizer of MurmurHash3: each input bit changes about half of the output bits.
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

export function hash64(text: string): Incarnation {
  return { lo: hash32(text, 0x9747b28c), hi: hash32(text, 0x3c6ef372) };
}

/** Parts of a cluster state are shared by many versions, so each one is hashed once. */
const hashes = new WeakMap<object, number>();

/** A hash of immutable data without dates and functions. The order of properties does not matter. */
export function hashOfData(data: unknown): number {
  if (typeof data !== 'object' || data === null)
    return hash32(`${typeof data} ${data}`, 0x1b873593);
  const known = hashes.get(data);
  if (known !== undefined) return known;
  const isList = Array.isArray(data);
  let hash = isList ? 1 : 2;
  for (const [key, value] of Object.entries(data)) {
    const ofEntry = mix32(hash32(key, hashOfData(value)));
    hash = isList ? mix32(hash ^ ofEntry) : (hash + ofEntry) >>> 0;
  }
  hashes.set(data, hash);
  return hash;
}

/** The incarnation as the key of a Map. */
export function keyOf({ lo, hi }: Incarnation): string {
  return `${hi} ${lo}`;
}

/** 53 of its 64 bits. A number is a much faster key than a string, and a collision among 16,384 members has odds of 1 in 70 million. */
export function shortKeyOf({ lo, hi }: Incarnation): number {
  return (hi % 2 ** 21) * 2 ** 32 + lo;
}
