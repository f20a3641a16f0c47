// Builds the largest messages that a busy cluster sends: gossip with many counters, and a cluster
// state with many hosts. The random values have fixed seeds, so the messages are the same in every
// test run.

import type { Address, ClusterId, Envelope, NodeId, Session } from '../../../src/quorum/index.ts';
import { genesis, Random } from '../../../src/quorum/index.ts';

const ENVELOPE_HEADER = {
  clusterHash: 1,
  sender: { lo: 3, hi: 4 },
  counter: 75_000_000,
  load: 0,
  stateVersion: 0,
};

/**
 * Returns a gossip push with the heartbeat counters of `count` members. The counters are of similar
 * size, as if each member had been running for about 7 to 10 days.
 */
export function pushWithCounters(count: number): Envelope {
  const random = new Random(1);
  const entries = Array.from({ length: count }, () => ({
    incarnation: { lo: random.uint32(), hi: random.uint32() },
    counter: 60_000_000 + random.below(30_000_000),
    ageMs: random.below(60_000),
    load: random.below(100),
    version: 1 + random.below(100),
    isDoubted: false,
  }));
  return { ...ENVELOPE_HEADER, message: { kind: 'push', entries, checksum: 0 } };
}

/**
 * Returns a *welcome*, the answer to a host that joins. Its cluster state has `count` hosts, each
 * with a *session* (the right to run workloads). Up to seven of the hosts are voters.
 */
export function welcomeWithSessions(count: number): Envelope {
  const random = new Random(2);
  const sessions = Array.from({ length: count }, (_, i) => randomSession(random, i)).sort((a, b) =>
    a.id < b.id ? -1 : 1,
  );
  const voters = sessions.slice(0, 7).map(({ id, name }) => ({ id, name }));
  const clusterState = { ...genesis(voters, 'lan', 7), version: count + 1, sessions };
  return {
    ...ENVELOPE_HEADER,
    message: {
      kind: 'welcome',
      clusterId: random.hexId() as ClusterId,
      clusterState,
      voters: [],
      hasBaseLease: true,
      ageMs: 0,
    },
  };
}

function randomSession(random: Random, ordinal: number): Session {
  return {
    id: random.hexId() as NodeId,
    incarnation: { lo: random.uint32(), hi: random.uint32() },
    name: `node-${ordinal}`,
    address: `10.${ordinal >> 8}.${ordinal & 255}.7:7946` as Address,
    meta: {
      version: 1,
      zone: '',
      software: '0.1.0',
      hasVoterRole: true,
      isWitness: false,
      isGossipOnly: false,
      featureLevel: 1,
    },
    number: ordinal + 1,
    end: null,
  };
}
