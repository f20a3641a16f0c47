// Builds the id, address and other details of a member for protocol tests. They are derived from a
// small number, the member's *ordinal*, so the same ordinal always stands for the same member. For
// example, member 3 is named n3 and has the address 10.0.0.3:7946.

import type { Address, Incarnation, MemberInfo, Meta, NodeId } from '../../../src/quorum/index.ts';

export function idOf(ordinal: number): NodeId {
  return (ordinal + 1).toString(16).padStart(32, '0') as NodeId;
}

export function addressOf(ordinal: number): Address {
  return `10.0.${ordinal >> 8}.${ordinal & 255}:7946` as Address;
}

/**
 * Returns an incarnation, which identifies one process of a member. Real ones are hashes, but this
 * one is easy to read. Pass another `processNumber` for a member that has restarted.
 */
export function plainIncarnation(ordinal: number, processNumber = 1): Incarnation {
  return { lo: (ordinal + 1) * 1000 + processNumber, hi: (ordinal + 1) * 7 + processNumber };
}

export function metaOf(overrides: Partial<Meta> = {}): Meta {
  return {
    version: 1,
    zone: '',
    software: '0.1.0',
    hasVoterRole: true,
    isWitness: false,
    isGossipOnly: false,
    featureLevel: 1,
    ...overrides,
  };
}

export function infoOf(ordinal: number, overrides: Partial<MemberInfo> = {}): MemberInfo {
  return { name: `n${ordinal}`, address: addressOf(ordinal), meta: metaOf(), ...overrides };
}
