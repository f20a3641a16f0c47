// Invariants I2 and I3 (src/quorum/RULES.md): the versions of a cluster's state form a single,
// legal chain.
// - Each version has one value, and no version is skipped.
// - A *session* (one process's right to run workloads) never reopens. Each member id and each host
//   name has at most one open session.
// - Every lock belongs to an open session, and fencing tokens never decrease.
// - Each change of the voters begins a new *epoch*. Majorities of consecutive epochs share a voter,
//   and an epoch lasts at least `reconfigDelayMs` plus the failover delay, allowing for clock
//   error. An epoch with a single voter is exempt from both rules (R7).
// - The voter limit never changes, and the timing profile never gets shorter.
//
// We check each cluster state when an agent asks to write it to disk.

import {
  CLOCK_RATE_ERROR,
  type ClusterState,
  type Effect,
  type Input,
  PROFILES,
} from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';
import { sameValue } from './same-value.ts';

/** One version of a cluster's state, and when a node first asked to write it. */
interface ChainLink {
  readonly clusterState: ClusterState;
  readonly firstSeenMs: number;
}

export class ClusterStates implements Checker {
  readonly rule = 'I2-I3-one-chain-of-states';
  readonly #world: World;
  /** The objects that we have already checked, and can skip when they are written again. */
  readonly #checked = new WeakSet<ClusterState>();
  /** Every cluster state so far, by cluster id and version. */
  readonly #chains = new Map<string, Map<number, ChainLink>>();
  /** The voters' ids, by cluster and epoch. */
  readonly #voters = new Map<string, (readonly string[] | undefined)[]>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Returns the ids of an epoch's voters, or undefined if no node has reached that epoch yet. */
  votersOf(cluster: string, epoch: number): readonly string[] | undefined {
    return this.#voters.get(cluster)?.[epoch];
  }

  /**
   * Whether the voters of `epoch` and of the next epoch pass `canVotersFollow`. We must have seen
   * both epochs already.
   */
  doMajoritiesOverlap(cluster: string, epoch: number): boolean {
    return canVotersFollow(this.votersOf(cluster, epoch)!, this.votersOf(cluster, epoch + 1)!);
  }

  stepped(_host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (const effect of effects) {
      if (effect.kind !== 'persist') continue;
      const { clusterState, clusterId } = effect.state;
      if (clusterState === null || clusterId === null || this.#checked.has(clusterState)) continue;
      if (clusterState === this.#world.tamperedState) continue;
      this.#checked.add(clusterState);
      const problem = this.#addToChain(clusterId, clusterState);
      if (problem !== null) return problem;
    }
    return null;
  }

  /** Adds a cluster state to its cluster's chain. Returns why it doesn't fit there, or null. */
  #addToChain(cluster: string, clusterState: ClusterState): string | null {
    if (!this.#chains.has(cluster)) {
      this.#chains.set(cluster, new Map());
      this.#voters.set(cluster, []);
    }
    const chain = this.#chains.get(cluster)!;
    const link = chain.get(clusterState.version);
    if (link !== undefined) {
      if (sameValue(link.clusterState, clusterState)) return null;
      return `version ${clusterState.version} is ${JSON.stringify(clusterState)} here and ${JSON.stringify(link.clusterState)} elsewhere`;
    }
    const added = { clusterState, firstSeenMs: this.#world.nowMs };
    chain.set(clusterState.version, added);
    this.#voters.get(cluster)![clusterState.epoch] = clusterState.voters.map(({ id }) => id);
    const before = chain.get(clusterState.version - 1);
    if (before === undefined) {
      // A recovered cluster doesn't begin at version 1, so a chain may start at any version.
      return clusterState.version === 1 || chain.size === 1
        ? null
        : `version ${clusterState.version} has no predecessor`;
    }
    return this.#checkTransition(chain, before, added);
  }

  /** Returns why `next` may not follow `previous`, or null if it may. */
  #checkTransition(
    chain: ReadonlyMap<number, ChainLink>,
    { clusterState: previous }: ChainLink,
    { clusterState: next, firstSeenMs }: ChainLink,
  ): string | null {
    const transition = `from version ${previous.version} to ${next.version}`;
    const openSessions = next.sessions.filter(({ end }) => end === null);
    if (new Set(openSessions.map(({ id }) => id)).size < openSessions.length) {
      return `${transition} an id has two sessions`;
    }
    if (new Set(openSessions.map(({ name }) => name)).size < openSessions.length) {
      return `${transition} a name has two sessions`;
    }
    for (const session of openSessions) {
      const previousSession = previous.sessions.find(({ id }) => id === session.id);
      const wasAlreadyOpen =
        previousSession?.number === session.number &&
        previousSession.end === null &&
        previousSession.incarnation.lo === session.incarnation.lo;
      // A session's number is the version that opened it, so a new session's is `next.version`.
      if (!wasAlreadyOpen && session.number !== next.version) {
        return `${transition} the session ${session.number} of ${session.name} opens again`;
      }
    }

    const lostSession = previous.sessions.find(
      (session) =>
        session.end === null &&
        !next.sessions.some(({ id, name }) => id === session.id || name === session.name),
    );
    if (lostSession !== undefined) {
      return `${transition} the open session of ${lostSession.name} disappears`;
    }

    const orphanedLock = next.assignments.find(
      ({ id, token }) =>
        !openSessions.some((session) => session.id === id && session.number <= token),
    );
    if (orphanedLock !== undefined) {
      return `${transition} the lock ${orphanedLock.lock} belongs to no open session`;
    }
    for (const { lock, slot, token } of previous.assignments) {
      if (
        next.assignments.some(
          (other) => other.lock === lock && other.slot === slot && other.token < token,
        )
      ) {
        return `${transition} the token of ${lock} decreases`;
      }
    }

    if (next.maxVoters !== previous.maxVoters) return `${transition} the voter limit changes`;
    if (PROFILES[next.profile].failMs < PROFILES[previous.profile].failMs) {
      return `${transition} the profile gets shorter`;
    }
    // When a version lowers the failover delay, the voters must still wait for the old delay,
    // because some members may not have heard of the change yet (R13).
    if (
      next.failoverDelay.longestMs < previous.failoverDelay.ms &&
      next.failoverDelay.ms !== previous.failoverDelay.ms
    ) {
      return `${transition} the voters shorten their wait immediately`;
    }

    const previousVoters = previous.voters.map(({ id }) => id);
    const nextVoters = next.voters.map(({ id }) => id);
    if (previousVoters.join() === nextVoters.join()) {
      return next.epoch === previous.epoch
        ? null
        : `${transition} the epoch changes but the voters do not`;
    }
    if (next.epoch !== previous.epoch + 1) {
      return `${transition} the voters change and the epoch goes from ${previous.epoch} to ${next.epoch}`;
    }
    if (!canVotersFollow(previousVoters, nextVoters)) {
      return `${transition} a majority of ${previousVoters.length} voters misses one of ${nextVoters.length}`;
    }
    if (previousVoters.length === 1) return null;

    const epochStartMs = this.#epochStartMs(chain, previous.epoch);
    const requiredMs =
      PROFILES[previous.profile].reconfigDelayMs / (1 + CLOCK_RATE_ERROR) +
      previous.failoverDelay.longestMs / (1 - CLOCK_RATE_ERROR);
    if (epochStartMs === null || firstSeenMs - epochStartMs >= requiredMs) return null;
    return `${transition} the voters change ${(firstSeenMs - epochStartMs).toFixed(0)} ms after epoch ${previous.epoch} began`;
  }

  // Returns when the epoch's first version appeared. Returns null for epoch 1, which may have begun
  // before the simulation did.
  #epochStartMs(chain: ReadonlyMap<number, ChainLink>, epoch: number): number | null {
    if (epoch === 1) return null;
    let firstMs = Number.POSITIVE_INFINITY;
    for (const link of chain.values()) {
      if (link.clusterState.epoch === epoch) firstMs = Math.min(firstMs, link.firstSeenMs);
    }
    return firstMs;
  }
}

/**
 * Whether the voters may change from `previous` to `next`. Every old majority must overlap every
 * new majority. A lone voter that keeps its vote is exempt: it decided the change itself, so it no
 * longer acknowledges heartbeats under the old epoch.
 */
function canVotersFollow(previous: readonly string[], next: readonly string[]): boolean {
  if (previous.length === 1 && next.includes(previous[0]!)) return true;
  const sharedCount = previous.filter((voter) => next.includes(voter)).length;
  // Returns the smallest number of shared voters that a majority of a set can contain. If the old
  // and new sets' numbers add up to more than `sharedCount`, some voter is in both majorities.
  const sharedInMajority = ({ length }: readonly string[]): number =>
    Math.max(0, Math.floor(length / 2) + 1 - (length - sharedCount));
  return sharedInMajority(previous) + sharedInMajority(next) > sharedCount;
}
