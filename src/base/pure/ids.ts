// Identifiers for members, processes and clusters. They are branded types, so that the compiler
// notices if one is passed for another.

import { hash64, type Incarnation } from './hash.ts';

declare const brand: unique symbol;
type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** A host's id, which is stored in its state directory: 128 bits as 32 lower-case hex digits. */
export type NodeId = Brand<string, 'NodeId'>;
/** A cluster's id: 32 hex digits. The comment above SHARED_DIGITS shows the layout. */
export type ClusterId = Brand<string, 'ClusterId'>;
/** 128 random bits as 32 hex digits, generated at each start of the process. */
export type RunNonce = Brand<string, 'RunNonce'>;
/** `1.2.3.4:7946` or `[::1]:7946` in canonical form, so that equal addresses are equal strings. */
export type Address = Brand<string, 'Address'>;

// `nodeId`, `clusterId` and `runNonce` validate a string and give it its branded type. No other
// code should cast to these three types.

const ID_PATTERN = /^[0-9a-f]{32}$/;

export function nodeId(text: string): NodeId {
  if (!ID_PATTERN.test(text)) throw new RangeError(`not a node id: ${text}`);
  return text as NodeId;
}

export function clusterId(text: string): ClusterId {
  if (!ID_PATTERN.test(text)) throw new RangeError(`not a cluster id: ${text}`);
  return text as ClusterId;
}

export function runNonce(text: string): RunNonce {
  if (!ID_PATTERN.test(text)) throw new RangeError(`not a run nonce: ${text}`);
  return text as RunNonce;
}

/** How many of an id's last digits a host keeps when it moves to another cluster. */
const INHERITED_DIGITS = 8;

/**
 * Returns a new id for a host that moves to another cluster. The new id keeps the last digits of
 * `formerId`. If the host later hears from a cluster that lists an id with those digits, it can
 * tell that this is the cluster that it left (R11 in quorum/RULES.md).
 */
export function idAfterRejoin(formerId: NodeId, randomHex: string): NodeId {
  return nodeId(randomHex.slice(0, -INHERITED_DIGITS) + formerId.slice(-INHERITED_DIGITS));
}

/** Whether `id` ends like `formerId`, which suggests that `idAfterRejoin` made it. */
export function hasRejoinedAs(formerId: NodeId, id: NodeId): boolean {
  return id.endsWith(formerId.slice(-INHERITED_DIGITS));
}

// When the majority is lost for good, `quorate voters recover` begins a new *generation* of the
// cluster. A *version* is the sequence number of the cluster state, which the voters agree on. A
// new cluster starts counting versions at the current time in milliseconds.
//
// A cluster id has three parts (R11):
//
//   11 digits   the cluster's very first version, which is the time of its creation
//    7 digits   random
//   14 digits   the version with which this generation began

/** The leading digits, which all generations of a cluster share. */
const SHARED_DIGITS = 18;
/**
 * A generation's first version records which host ran `recover`: we round the version up until
 * `version % HOST_HASH_MODULUS` equals a hash of that host's id. Versions are on the scale of the
 * clock's milliseconds, so this rounding amounts to only about a minute.
 */
const HOST_HASH_MODULUS = 2 ** 16;

export function newClusterId(version: number, randomHex: string): ClusterId {
  return clusterId(`${hexOf(version, 11)}${randomHex.slice(0, 7)}${hexOf(version, 14)}`);
}

export function nextGeneration(cluster: ClusterId, version: number): ClusterId {
  return clusterId(`${cluster.slice(0, SHARED_DIGITS)}${hexOf(version, 14)}`);
}

/** Returns the version with which this generation began. */
export function firstVersionOf(cluster: ClusterId): number {
  return Number.parseInt(cluster.slice(SHARED_DIGITS), 16);
}

/**
 * Returns the first version of a new generation. It exceeds `aboveVersion`, and records that
 * `hostId` ran `recover` (see HOST_HASH_MODULUS).
 */
export function firstVersionAfterRecovery(aboveVersion: number, hostId: NodeId): number {
  return (
    (Math.floor(aboveVersion / HOST_HASH_MODULUS) + 1) * HOST_HASH_MODULUS +
    (hash64(hostId).lo % HOST_HASH_MODULUS)
  );
}

/**
 * Whether `hostId` seems to be the host that ran `recover` to begin this generation. The cluster id
 * holds only a 16-bit hash of that host's id, so another host may match by chance.
 */
export function wasRecoveredBy(cluster: string, hostId: NodeId): boolean {
  const firstVersion = Number.parseInt(cluster.slice(SHARED_DIGITS), 16);
  return firstVersion % HOST_HASH_MODULUS === hash64(hostId).lo % HOST_HASH_MODULUS;
}

/**
 * Whether `recover` began this generation. In a cluster that was never recovered, the first and
 * last parts of the id hold the same version.
 */
export function wasRecovered(cluster: ClusterId): boolean {
  return cluster.slice(0, 11) !== cluster.slice(-11);
}

/** Whether two ids belong to the same cluster, regardless of their generations. */
export function isSameCluster(a: string, b: string): boolean {
  return a.slice(0, SHARED_DIGITS) === b.slice(0, SHARED_DIGITS);
}

function hexOf(value: number, digits: number): string {
  return Math.floor(value).toString(16).padStart(digits, '0').slice(-digits);
}

/** Brands text that is already in canonical form, as `formatAddress` produces it. */
export function address(text: string): Address {
  return text as Address;
}

export function formatAddress(host: string, port: number): Address {
  return (host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`) as Address;
}

export function hostOf(address: Address): string {
  const colon = address.lastIndexOf(':');
  return address.startsWith('[') ? address.slice(1, colon - 1) : address.slice(0, colon);
}

export function portOf(address: Address): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

/** Returns the eight bytes that identify one run of an agent in each packet header (R12). */
export function incarnationOf(id: NodeId, nonce: RunNonce): Incarnation {
  return hash64(`${id} ${nonce}`);
}

/**
 * Returns the four bytes that identify the cluster in each packet header, so that a receiver can
 * recognize another cluster's packets early. The result is never 0, because a header uses 0 to mean
 * "no cluster yet".
 */
export function clusterHashOf(cluster: string): number {
  const hash = hash64(cluster);
  return hash.lo === 0 ? 1 : hash.lo;
}
