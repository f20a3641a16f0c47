// I2 and I3: there is at most one cluster state for each version of a cluster. Versions increase by one. A session never opens again, and there is at
// most one for each id and each name. Locks belong to open sessions, and tokens only grow. Majorities of consecutive epochs share a voter. Changes of the voters are at least T_reconfig/(1+ρ) apart. Cluster states are checked
// when a node writes them to disk, before they have an effect.

import {
  CLOCK_RATE_ERROR,
  type ClusterState,
  type Effect,
  type Input,
  type Timings,
} from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';
import { sameValue } from './same-value.ts';

interface Known {
  readonly clusterState: ClusterState;
  readonly firstMs: number;
}

export class ClusterStates implements Checker {
  readonly rule = 'I2-I3-one-chain-of-states';
  readonly #world: World;
  readonly #reconfigDelayMs: number;
  readonly #seen = new WeakSet<ClusterState>();
  readonly #chains = new Map<string, Map<number, Known>>();
  /** The ids of the voters, by cluster and epoch. */
  readonly #voters = new Map<string, (readonly string[] | undefined)[]>();

  constructor(world: World, timings: Timings) {
    this.#world = world;
    this.#reconfigDelayMs = timings.reconfigDelayMs / (1 + CLOCK_RATE_ERROR);
  }

  /** The voters of an epoch. Undefined if no node has had this epoch yet. */
  votersOf(cluster: string, epoch: number): readonly string[] | undefined {
    return this.#voters.get(cluster)?.[epoch];
  }

  /** Whether each majority of this epoch shares a voter with each majority of the next one. The voters of both must be known. */
  doMajoritiesMeet(cluster: string, epoch: number): boolean {
    return mayFollow(this.votersOf(cluster, epoch)!, this.votersOf(cluster, epoch + 1)!);
  }

  stepped(_host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (const effect of effects) {
      if (effect.kind !== 'persist') continue;
      const { clusterState, clusterId } = effect.state;
      if (clusterState === null || clusterId === null || this.#seen.has(clusterState)) continue;
      this.#seen.add(clusterState);
      const problem = this.#add(clusterId, clusterState);
      if (problem !== null) return problem;
    }
    return null;
  }

  #add(cluster: string, clusterState: ClusterState): string | null {
    if (!this.#chains.has(cluster)) {
      this.#chains.set(cluster, new Map());
      this.#voters.set(cluster, []);
    }
    const chain = this.#chains.get(cluster)!;
    const known = chain.get(clusterState.version);
    if (known !== undefined) {
      if (sameValue(known.clusterState, clusterState)) return null;
      return `version ${clusterState.version} is ${JSON.stringify(clusterState)} here and ${JSON.stringify(known.clusterState)} elsewhere`;
    }
    const added = { clusterState, firstMs: this.#world.nowMs };
    chain.set(clusterState.version, added);
    this.#voters.get(cluster)![clusterState.epoch] = clusterState.voters.map(({ id }) => id);
    const before = chain.get(clusterState.version - 1);
    if (before === undefined)
      return clusterState.version === 1 || chain.size === 1
        ? null
        : `version ${clusterState.version} has no version before it`;
    return this.#step(chain, before, added);
  }

  #step(
    chain: ReadonlyMap<number, Known>,
    { clusterState: a }: Known,
    { clusterState: b, firstMs }: Known,
  ): string | null {
    const step = `from version ${a.version} to ${b.version}`;
    const open = b.sessions.filter(({ end }) => end === null);
    if (new Set(open.map(({ id }) => id)).size < open.length)
      return `${step} an id has two sessions`;
    if (new Set(open.map(({ name }) => name)).size < open.length)
      return `${step} a name has two sessions`;
    for (const session of open) {
      const last = a.sessions.find(({ id }) => id === session.id);
      const isSame =
        last?.number === session.number &&
        last.end === null &&
        last.incarnation.lo === session.incarnation.lo;
      if (!isSame && session.number !== b.version)
        return `${step} the session ${session.number} of ${session.name} opens again`;
    }
    const lost = a.sessions.find(
      (session) =>
        session.end === null &&
        !b.sessions.some(({ id, name }) => id === session.id || name === session.name),
    );
    // If many sessions end at once, the list keeps only the latest ones.
    const isLong = b.sessions.length - open.length >= 64;
    if (lost !== undefined && !isLong) return `${step} the open session of ${lost.name} disappears`;
    const stray = b.assignments.find(
      ({ id, token }) => !open.some((session) => session.id === id && session.number <= token),
    );
    if (stray !== undefined) return `${step} the lock ${stray.lock} belongs to no open session`;
    for (const { lock, slot, token } of a.assignments)
      if (b.assignments.some((one) => one.lock === lock && one.slot === slot && one.token < token))
        return `${step} the token of ${lock} falls`;
    if (b.profile !== a.profile || b.maxVoters !== a.maxVoters)
      return `${step} timings or the maximum of voters change`;
    if (b.failoverDelay.longestMs < a.failoverDelay.ms && b.failoverDelay.ms !== a.failoverDelay.ms)
      return `${step} the voters wait shorter at once`;
    const votersA = a.voters.map(({ id }) => id);
    const votersB = b.voters.map(({ id }) => id);
    if (votersA.join() === votersB.join())
      return b.epoch === a.epoch ? null : `${step} the epoch changes and the voters do not`;
    if (b.epoch !== a.epoch + 1)
      return `${step} the voters change and the epoch goes from ${a.epoch} to ${b.epoch}`;
    if (!mayFollow(votersA, votersB))
      return `${step} a majority of ${votersA.length} voters misses one of ${votersB.length}`;
    if (votersA.length === 1) return null;
    const sinceMs = this.#firstOfEpoch(chain, a.epoch);
    if (
      sinceMs === null ||
      firstMs - sinceMs >=
        this.#reconfigDelayMs + a.failoverDelay.longestMs / (1 - CLOCK_RATE_ERROR)
    )
      return null;
    return `${step} the voters change ${(firstMs - sinceMs).toFixed(0)} ms after epoch ${a.epoch} began`;
  }

  // Null if the epoch started before the simulation.
  #firstOfEpoch(chain: ReadonlyMap<number, Known>, epoch: number): number | null {
    if (epoch === 1) return null;
    let firstMs = Number.POSITIVE_INFINITY;
    for (const known of chain.values())
      if (known.clusterState.epoch === epoch) firstMs = Math.min(firstMs, known.firstMs);
    return firstMs;
  }
}

/** The only voter has decided the next epoch itself, so it acknowledges nothing under its own any more. Otherwise majorities have to meet. */
function mayFollow(a: readonly string[], b: readonly string[]): boolean {
  if (a.length === 1 && b.includes(a[0]!)) return true;
  const sharedCount = a.filter((voter) => b.includes(voter)).length;
  // A majority first takes the voters that only its own epoch has, and needs so many of the shared ones.
  const needed = ({ length }: readonly string[]): number =>
    Math.max(0, Math.floor(length / 2) + 1 - (length - sharedCount));
  return needed(a) + needed(b) > sharedCount;
}
