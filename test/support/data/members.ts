// Builds member ids, addresses and info for protocol tests.

import type { Address, Incarnation, MemberInfo, Meta, NodeId } from '../../../src/quorum/index.ts';

export function idOf(ordinal: number): NodeId {
  return (ordinal + 1).toString(16).padStart(32, '0') as NodeId;
}

export function addressOf(ordinal: number): Address {
  return `10.0.${ordinal >> 8}.${ordinal & 255}:7946` as Address;
}

/** Differs for each process, like the real hash. */
export function plainIncarnation(ordinal: number, process = 1): Incarnation {
  return { lo: (ordinal + 1) * 1000 + process, hi: (ordinal + 1) * 7 + process };
}

export function metaOf(change: Partial<Meta> = {}): Meta {
  return {
    version: 1,
    zone: '',
    software: '0.1.0',
    hasVoterRole: true,
    isWitness: false,
    isGossipOnly: false,
    featureLevel: 1,
    ...change,
  };
}

export function infoOf(ordinal: number, change: Partial<MemberInfo> = {}): MemberInfo {
  return { name: `n${ordinal}`, address: addressOf(ordinal), meta: metaOf(), ...change };
}
