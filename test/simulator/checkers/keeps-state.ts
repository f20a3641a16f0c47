// Invariant I13 (src/quorum/RULES.md): an established cluster keeps its state.
//
// When two clusters with the same name and key meet, the hosts of the newer one erase their state
// and join the older one. They may only do so while their cluster is *young*: less than ten minutes
// old. After that it is *established* (R11).
//
// The exception is `recover`, which creates a later *generation* of a cluster, with the same state.
// A host may erase its cluster to join that generation.
//
// We measure each cluster's age ourselves, from when it first appears on a disk.

import { isSameCluster } from '../../../src/base/pure/ids.ts';
import {
  CLOCK_RATE_ERROR,
  type ClusterId,
  type Effect,
  formationOf,
  type Input,
} from '../../../src/quorum/index.ts';
import type { Host } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';

/**
 * The greatest true age at which a cluster may count as young: ten minutes on the slowest clock.
 */
const YOUNG_MS_MAX = 600_000 / (1 - CLOCK_RATE_ERROR);

export class KeepsState implements Checker {
  readonly rule = 'I13-keeps-state';
  readonly #world: World;
  readonly #createdAtMs = new Map<ClusterId, number>();
  /**
   * When each host last began to stop its workloads. A host decides to leave, stops its workloads,
   * and only then erases its state. So we judge an erasure by the cluster's age at this time.
   */
  readonly #leavingSinceMs = new Map<Host, number>();

  constructor(world: World) {
    this.#world = world;
  }

  started(host: Host): void {
    this.#leavingSinceMs.delete(host);
    // A scene may begin with a cluster that is old already.
    const stored = host.disk.durable;
    if (stored?.clusterId) this.#recordCreation(stored.clusterId, stored.age?.ms ?? 0);
  }

  stepped(host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (const effect of effects) {
      if (effect.kind === 'stop-workloads') this.#leavingSinceMs.set(host, this.#world.nowMs);
      if (effect.kind !== 'persist') continue;
      if (effect.state.clusterId === null) return this.#checkErasure(host);
      this.#recordCreation(effect.state.clusterId, 0);
    }
    return null;
  }

  #recordCreation(cluster: ClusterId, ageMs: number): void {
    if (!this.#createdAtMs.has(cluster)) this.#createdAtMs.set(cluster, this.#world.nowMs - ageMs);
  }

  /** Returns why this host may not erase the cluster on its disk, or null if it may. */
  #checkErasure(host: Host): string | null {
    const { clusterId, clusterState } = host.disk.durable ?? {};
    if (!clusterId || !clusterState) return null;
    const generations = [...this.#createdAtMs].filter(([id]) => isSameCluster(id, clusterId));
    const hasState = generations.length > 1 || formationOf(clusterId, clusterState) === 'formed';
    // Nothing is lost if the cluster never formed, or if a later generation has inherited its
    // state. A later generation has a greater id.
    if (!hasState || generations.some(([id]) => id > clusterId)) return null;

    const createdAtMs = Math.min(...generations.map(([, atMs]) => atMs));
    const ageMs = (this.#leavingSinceMs.get(host) ?? this.#world.nowMs) - createdAtMs;
    // A host that joined later learned the cluster's age from a packet, so it may underestimate the
    // age by that packet's delay.
    return ageMs > YOUNG_MS_MAX + this.#world.delayMsMax
      ? `erases a cluster that is ${Math.round(ageMs / 1000)} s old`
      : null;
  }
}
