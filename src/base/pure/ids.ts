// Identifiers for members, processes and clusters. They are branded types, so that the compiler
// notices if one is passed for another.

import { hash64, type Incarnation } from './hash.ts';

declare const brand: unique symbol;
type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** A host's id: 128 bits as 32 lower-case hex digits, which it keeps in its state directory. */
export type NodeId = Brand<string, 'NodeId'>;
/** A cluster's id: 32 hex digits. The comment above SHARED_DIGITS shows the layout. */
export type ClusterId = Brand<string, 'ClusterId'>;
/** 128 random bits as 32 hex digits, generated at each start of the process. */
export type RunNonce = Brand<string, 'RunNonce'>;
/** `1.2.3.4:7946` or `[::1]:7946` in canonical form, so that equal addresses are equal strings. */
export type Address = Brand<string, 'Address'>;

// These three functions validate a string and brand it. Nothing else should cast to their types.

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
 * Returns a new id for a host that moves to another cluster. It keeps the last digits of
 * `formerId`, so that the host can recognize its old entry in the cluster that it left (R11 in
 * quorum/RULES.md).
 */
export function idAfterRejoin(formerId: NodeId, randomHex: string): NodeId {
  return nodeId(randomHex.slice(0, -INHERITED_DIGITS) + formerId.slice(-INHERITED_DIGITS));
}

/** Whether `id` ends like `formerId`, which suggests that `idAfterRejoin` made it. */
export function hasRejoinedAs(formerId: NodeId, id: NodeId): boolean {
  return id.endsWith(formerId.slice(-INHERITED_DIGITS));
}

// When the majority is lost for good, `quorate voters recover` begins a new *generation* of the
// cluster. A *version* is the sequence number of the cluster state. A cluster id consists of (R11):
//
//   11 digits   the cluster's very first version, which is the time of its creation
//    7 digits   random
//   14 digits   the version with which this generation began

/** The leading digits, which all generations of a cluster share. */
const SHARED_DIGITS = 18;
/**
 * The first version after `recover` records which host ran it: `version % HOST_HASH_MODULUS` is a
 * hash of that host's id. Versions start from the time in milliseconds, so encoding the hash
 * advances them by only about a minute.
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

/** Returns a new generation's first version, which exceeds `aboveVersion` and encodes `hostId`. */
export function firstVersionAfterRecovery(aboveVersion: number, hostId: NodeId): number {
  return (
    (Math.floor(aboveVersion / HOST_HASH_MODULUS) + 1) * HOST_HASH_MODULUS +
    (hash64(hostId).lo % HOST_HASH_MODULUS)
  );
}

/** Whether `hostId` seems to have begun this generation, going by a 16-bit hash. */
export function wasRecoveredBy(cluster: string, hostId: NodeId): boolean {
  const firstVersion = Number.parseInt(cluster.slice(SHARED_DIGITS), 16);
  return firstVersion % HOST_HASH_MODULUS === hash64(hostId).lo % HOST_HASH_MODULUS;
}

/** Whether `recover` began this generation. If so, the two versions in its id differ. */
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

/** Returns the eight bytes that identify a process in each packet header (R12). */
export function incarnationOf(id: NodeId, nonce: RunNonce): Incarnation {
  return hash64(`${id} ${nonce}`);
}

/**
 * Returns the four bytes that identify the cluster in each packet header, so that foreign packets
 * are recognized early. The result is never 0, which means "no cluster yet".
 */
export function clusterHashOf(cluster: string): number {
  const hash = hash64(cluster);
  return hash.lo === 0 ? 1 : hash.lo;
}
