// Checks that a member's id belongs to one cluster (I10 in src/quorum/RULES.md), and two related
// rules.
// - An id stays in its cluster, except that `recover` may move it once. Copied disks are exempt.
// - A host only *rejoins* (gives up its cluster to join another) if another cluster exists, or if
//   its own cluster never formed.
// - A host only creates a cluster with a single voter if it was launched with `isFounder` or is
//   recovering. A cluster that the scene put on the disks is exempt.
//
// We compare the cluster id in each disk write with what the scene allows that host to do.

import type { Effect, Input, NodeId } from '../../../src/quorum/index.ts';
import type { Host, ProcessEnd } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';

export class NoForeignClusterState implements Checker {
  readonly rule = 'I10-no-state-from-nowhere';
  readonly #world: World;
  readonly #clusterOf = new Map<NodeId, string>();
  /** The ids that a recovery has already moved to a new cluster. */
  readonly #recoveredIds = new Set<NodeId>();
  /**
   * Every cluster seen so far, and whether it has *formed*. A cluster has formed once its voters
   * have opened a session, which allows a member to get a lease.
   */
  readonly #hasFormedByCluster = new Map<string, boolean>();

  constructor(world: World) {
    this.#world = world;
  }

  stepped(host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (const effect of effects) {
      if (effect.kind !== 'persist' || effect.state.clusterId === null) continue;
      const { id, clusterId, clusterState } = effect.state;
      const previous = this.#clusterOf.get(id);
      if (previous !== undefined && previous !== clusterId && !host.hasCopiedState) {
        if (!host.mayRecover || this.#recoveredIds.has(id)) {
          return `goes from cluster ${previous} to ${clusterId}`;
        }
        this.#recoveredIds.add(id);
      }
      this.#clusterOf.set(id, clusterId);
      if (clusterState === null || this.#hasFormedByCluster.get(clusterId)) continue;
      const isNew = !this.#hasFormedByCluster.has(clusterId);
      this.#hasFormedByCluster.set(clusterId, clusterState.sessions.length > 0);
      const mayFormAlone =
        host.launch.isFounder || host.mayRecover || this.#world.preexistingClusterId === clusterId;
      if (isNew && clusterState.voters.length === 1 && !mayFormAlone) {
        return `holds a cluster state of cluster ${clusterId}, which nobody was allowed to bootstrap`;
      }
    }
    return null;
  }

  ended(host: Host, end: ProcessEnd): string | null {
    if (end.kind === 'killed' || end.reason !== 'rejoin') return null;
    const ownCluster = this.#clusterOf.get(host.identity.id) ?? '';
    return this.#hasFormedByCluster.size > 1 || this.#hasFormedByCluster.get(ownCluster) === false
      ? null
      : `rejoins, but there is no other cluster: ${end.message}`;
  }
}
