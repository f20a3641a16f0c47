// Builds the state that an agent saves on disk. Every field has a default, so a test only has to
// name the fields that it cares about.

import { clusterId, type DurableState, nodeId } from '../../../src/quorum/index.ts';

export function durableState(overrides: Partial<DurableState> = {}): DurableState {
  return {
    id: nodeId('00112233445566778899aabbccddeeff'),
    clusterName: 'default',
    clusterId: clusterId('0123456789abcdef0123456789abcdef'),
    profile: 'lan',
    endedSession: 0,
    writeCount: 7,
    clusterState: null,
    acceptor: null,
    fence: null,
    peers: [],
    isRejoining: false,
    disowned: [],
    age: { ms: 5000, atWallMs: 1_790_000_000_000 },
    stoodDown: null,
    ...overrides,
  };
}
