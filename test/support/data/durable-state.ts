// A complete durable state, for tests to override field by field.

import { clusterId, type DurableState, nodeId } from '../../../src/quorum/index.ts';

export function durableState(part: Partial<DurableState> = {}): DurableState {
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
    ...part,
  };
}
