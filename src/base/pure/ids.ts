// Identifiers of members, runs and clusters, as branded types, so that they cannot be mixed up. The agent generates them randomly.

import { hash64, type Incarnation } from './hash.ts';

declare const brand: unique symbol;
type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** 128 random bits as 32 lower-case hex digits, generated once per state directory. */
export type NodeId = Brand<string, 'NodeId'>;
/** 128 bits as 32 hex digits. Each packet names its cluster (R12). */
export type ClusterId = Brand<string, 'ClusterId'>;
/** 128 random bits as 32 hex digits, generated at each start of the process. */
export type RunNonce = Brand<string, 'RunNonce'>;
/** `1.2.3.4:7946` or `[::1]:7946` in canonical form, so that equal addresses are equal strings. */
export type Address = Brand<string, 'Address'>;

// These functions check a value and convert it to a branded type. There are no other casts to these types.

const hex32 = /^[0-9a-f]{32}$/;

export function nodeId(text: string): NodeId {
  if (!hex32.test(text)) throw new RangeError(`not a node id: ${text}`);
  return text as NodeId;
}

export function clusterId(text: string): ClusterId {
  if (!hex32.test(text)) throw new RangeError(`not a cluster id: ${text}`);
  return text as ClusterId;
}

export function runNonce(text: string): RunNonce {
  if (!hex32.test(text)) throw new RangeError(`not a run nonce: ${text}`);
  return text as RunNonce;
}

/** The digits of a cluster id that name the cluster: 11 for the time at which it was created, and 7 random ones. */
const CREATION_DIGITS = 18;
/** A generation's first version, modulo this, is a hash of the host that recovered. That spans about a minute, so time decides the order. */
const RECOVERED_BY = 2 ** 16;

/** R11: the last 14 digits of a cluster id are its generation: the cluster state version with which it began. */
export function newClusterId(version: number, random: string): ClusterId {
  return clusterId(`${hexOf(version, 11)}${random.slice(0, 7)}${hexOf(version, 14)}`);
}

export function nextGeneration(of: ClusterId, version: number): ClusterId {
  return clusterId(`${of.slice(0, CREATION_DIGITS)}${hexOf(version, 14)}`);
}

/** The version with which this generation began. */
export function firstVersionOf(cluster: ClusterId): number {
  return Number.parseInt(cluster.slice(CREATION_DIGITS), 16);
}

/** The first version of a generation above `above`. It is different for each host that recovers. */
export function versionAfter(above: number, by: NodeId): number {
  return (Math.floor(above / RECOVERED_BY) + 1) * RECOVERED_BY + (hash64(by).lo % RECOVERED_BY);
}

/** Whether this host began this generation. */
export function hasRecovered(cluster: string, by: NodeId): boolean {
  return (
    Number.parseInt(cluster.slice(CREATION_DIGITS), 16) % RECOVERED_BY ===
    hash64(by).lo % RECOVERED_BY
  );
}

/** Whether this is not the first generation: it did not begin with the version in the first digits. */
export function wasRecovered(cluster: ClusterId): boolean {
  return cluster.slice(0, 11) !== cluster.slice(-11);
}

/** Whether these are two generations of one cluster. */
export function isSameCluster(one: string, other: string): boolean {
  return one.slice(0, CREATION_DIGITS) === other.slice(0, CREATION_DIGITS);
}

function hexOf(value: number, digits: number): string {
  return Math.floor(value).toString(16).padStart(digits, '0').slice(-digits);
}

/** The text must already be canonical. See `formatAddress`. */
export function address(text: string): Address {
  return text as Address;
}

export function formatAddress(host: string, port: number): Address {
  return (host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`) as Address;
}

export function hostOf(of: Address): string {
  const colon = of.lastIndexOf(':');
  return of.startsWith('[') ? of.slice(1, colon - 1) : of.slice(0, colon);
}

export function portOf(of: Address): number {
  return Number(of.slice(of.lastIndexOf(':') + 1));
}

/** The eight bytes in each packet header that identify a process (R12). It belongs to at most one cluster. */
export function incarnationOf(id: NodeId, nonce: RunNonce): Incarnation {
  return hash64(`${id} ${nonce}`);
}

/**
 * The four bytes in each packet header that identify the cluster, so that packets of other clusters are dropped early. 0 means "no cluster
 * yet".
 */
export function clusterHashOf(cluster: ClusterId): number {
  const hash = hash64(cluster);
  return hash.lo === 0 ? 1 : hash.lo;
}
