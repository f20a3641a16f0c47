// Builds fake views for tests. A *view* (`NodeView`) is the read-only interface to an agent's
// members, lease and locks.
//
// `fakeView` describes an agent that has no lease yet. For a quorate agent, pass it
// `leasedView(heldLease())` as its overrides.

import type { AgentStateJson } from '../../../src/api-types.ts';
import { Values } from '../../../src/membership/index.ts';
import type {
  Diagnosis,
  LockView,
  MemberView,
  NodeId,
  NodeView,
} from '../../../src/quorum/index.ts';
import {
  address,
  asMonotonic,
  clusterId,
  LEADER_LOCK,
  LEADER_REQUEST,
  nodeId,
  PROFILES,
} from '../../../src/quorum/index.ts';

/** A diagnosis says why an agent has no lease, or might lose it. This one reports no trouble. */
export const NO_DIAGNOSIS: Diagnosis = {
  phase: 'member',
  seeds: [],
  firstStart: null,
  seedProblems: new Map(),
  hostsHeard: [],
  isOutdated: false,
  otherCluster: null,
  lagMs: 0,
  waitsFor: null,
  namesake: null,
  hasOldState: false,
  leavingMs: 0,
  wipedVoters: [],
  votersBehind: [],
  misaddressed: [],
};

/**
 * Returns a member, alive by default. Its name determines its id and address, and its state
 * determines flags such as `isReachable`. The member named n1 is the agent itself.
 */
export function memberView(name: string, overrides: Partial<MemberView> = {}): MemberView {
  const nameHash = [...name].reduce((sum, char) => (sum * 31 + char.charCodeAt(0)) % 0xffffffff, 7);
  const { state = 'alive' } = overrides;
  return {
    id: hexId(nameHash),
    incarnation: { lo: nameHash, hi: 1 },
    name,
    address: address(`10.0.0.${(nameHash % 250) + 1}:7946`),
    state,
    isReachable: state === 'alive' || state === 'fenced',
    isUnstable: false,
    hasSession: state === 'alive' || state === 'suspect',
    isOverdue: state === 'suspect',
    isGossipOnly: false,
    phi: 0.21,
    load: 12,
    tags: {},
    values: Values.NONE,
    ineligibleReason: null,
    sessionNumber: 1_790_000_000_000,
    counter: 1234,
    ageMs: 180.4,
    rttMs: 0.31415,
    isDirect: true,
    zone: 'a',
    version: '0.1.0',
    hasDiskTrouble: false,
    hasVoterRole: true,
    isVoterCandidate: true,
    isHeardDirectly: true,
    since: asMonotonic(1_000),
    suspectSince: null,
    drained: null,
    isWitness: false,
    isSelf: name === 'n1',
    isVoter: false,
    isLeader: false,
    ...overrides,
  };
}

/** Returns a lock. By default, it has one slot, and nobody holds it or waits for it. */
export function lockView(name: string, overrides: Partial<LockView> = {}): LockView {
  return { name, slots: 1, holders: [], begunS: null, stop: null, waiting: [], ...overrides };
}

type Holder = LockView['holders'][number];

/** Returns the member `name` as the holder of a lock's first slot. */
export function holderView(name: string, overrides: Partial<Holder> = {}): Holder {
  const { id, address, isSelf } = memberView(name);
  return { id, name, address, isSelf, slot: 1, token: 5, since: asMonotonic(0), ...overrides };
}

/** Returns an agent's view. By default, the agent is named n1 and is still joining. */
export function fakeView(
  members: readonly MemberView[] = [memberView('n1'), memberView('n2')],
  overrides: Partial<NodeView> = {},
): NodeView {
  const counts = { alive: 0, suspect: 0, fenced: 0, failed: 0, left: 0, stopped: 0 };
  for (const member of members) counts[member.state] += 1;
  const defaults: NodeView = {
    id: hexId(7),
    name: 'n1',
    clusterName: 'default',
    clusterId: clusterId('c'.repeat(32)),
    sessionNumber: 1_790_000_000_000,
    address: address('10.0.0.1:7946'),
    state: 'joining',
    timings: PROFILES.lan,
    revision: 42,
    side: 'majority',
    isCatchingUp: false,
    awaitsList: false,
    counts: () => counts,
    failedHosts: [],
    members: (_now, _bootMs, matches = () => true) => members.filter(matches),
    selection(matches, now) {
      return this.members(now, undefined, matches);
    },
    // The real view computes measurements such as phi on demand. Our rows already contain them.
    measure: (row) => row as MemberView,
    quorumMembers(now) {
      return (this.members(now) as MemberView[]).filter(
        ({ isSelf, isGossipOnly }) => isSelf || !isGossipOnly,
      );
    },
    member: (name: string) => members.find((member) => member.name === name) ?? null,
    isQuorate: () => false,
    leaseRemainingMs: () => 0,
    quorum: () => null,
    failoverDelay: () => null,
    leader: () => null,
    entries: () => [],
    locks: () => [],
    holdersOf(lock) {
      const matchingLock = this.locks(asMonotonic(0)).find(({ name }) => name === lock);
      const { slots = null, holders = [], stop = null } = matchingLock ?? {};
      return { slots: holders.length === 0 ? null : slots, holders, stop };
    },
    held: () => [],
    heldFor(request, now, bootMs) {
      return this.held(now, bootMs).find((slot) => slot.request === request) ?? null;
    },
    clusterState: null,
    fence: null,
    diagnosis: () => NO_DIAGNOSIS,
    lastPause: () => null,
    wrongAddress: () => null,
    mayLeave: true,
    dropCounts: new Map([['cluster-hash', 3]]),
  };
  // Spreading `overrides` would call each of its getters once and keep the result. We copy the
  // property descriptors instead, so that a getter can return a new value later.
  return Object.defineProperties(defaults, Object.getOwnPropertyDescriptors(overrides));
}

function hexId(number: number): NodeId {
  return nodeId(number.toString(16).padStart(32, '0'));
}

/** The state behind a `leasedView`. A test changes these fields to renew or end the lease. */
export interface FakeLease {
  /** The time left on the lease, or 0 if the agent isn't quorate. It doesn't count down. */
  remainingMs: number;
  sessionNumber: number;
  state: AgentStateJson;
  /** The member that holds the cluster's `leader` lock, or null if there is none. */
  leader: { name: string; token: number; isSelf: boolean } | null;
  /** True if this host is the leader and has been asked to step down. */
  isYielding: boolean;
}

/** Returns overrides for `fakeView` that read from `lease`, and so reflect later changes to it. */
export function leasedView(lease: FakeLease): Partial<NodeView> {
  return {
    get state() {
      return lease.state;
    },
    get sessionNumber() {
      return lease.sessionNumber;
    },
    isQuorate: () => lease.remainingMs > 0,
    leaseRemainingMs: () => lease.remainingMs,
    quorum: () => ({ voters: 5, needed: 3, acking: 5, canLose: 2, isVoter: true }),
    leader: () =>
      lease.leader === null || lease.isYielding ? null : { id: hexId(7), ...lease.leader },
    held: () => {
      const { leader } = lease;
      return leader?.isSelf === true
        ? [
            {
              request: LEADER_REQUEST,
              lock: LEADER_LOCK,
              slot: 1,
              token: leader.token,
              mustEnd: lease.isYielding,
            },
          ]
        : [];
    },
    clusterState: {
      version: 14,
      epoch: 4,
      maxVoters: 7,
      keyId: 0,
      voters: [{ id: hexId(7), name: 'n1', ackAgeMs: 3.4 }],
    },
  };
}

/** Returns a lease. By default, the agent is quorate and is the leader. */
export function heldLease(overrides: Partial<FakeLease> = {}): FakeLease {
  return {
    remainingMs: 2710.7,
    sessionNumber: 1_790_000_000_000,
    state: 'quorate',
    leader: { name: 'n1', token: 12, isSelf: true },
    isYielding: false,
    ...overrides,
  };
}
