// I10: an id belongs to one cluster forever. Only a recovery takes it to another one, once, and a copy of a disk can be in both. A host only gives way if there is another cluster, or if its own
// has not formed. Only some hosts may create one alone.

import type { Effect, Input, NodeId } from '../../../src/quorum/index.ts';
import type { End, Host } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';

export class NoForeignClusterState implements Checker {
  readonly rule = 'I10-no-state-from-nowhere';
  readonly #world: World;
  readonly #clusterOf = new Map<NodeId, string>();
  readonly #recovered = new Set<NodeId>();
  /** Whether each cluster has decided anything. */
  readonly #clusters = new Map<string, boolean>();

  constructor(world: World) {
    this.#world = world;
  }

  stepped(host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (const effect of effects) {
      if (effect.kind !== 'persist' || effect.state.clusterId === null) continue;
      const { id, clusterId, clusterState } = effect.state;
      const known = this.#clusterOf.get(id);
      if (known !== undefined && known !== clusterId && !host.isCopy) {
        if (!host.mayRecover || this.#recovered.has(id))
          return `goes from cluster ${known} to ${clusterId}`;
        this.#recovered.add(id);
      }
      this.#clusterOf.set(id, clusterId);
      if (clusterState === null || this.#clusters.get(clusterId)) continue;
      const isNew = !this.#clusters.has(clusterId);
      this.#clusters.set(clusterId, clusterState.sessions.length > 0);
      const mayFormAlone =
        host.launch.isFounder || host.mayRecover || this.#world.bootstrappedTogether === clusterId;
      if (isNew && clusterState.voters.length === 1 && !mayFormAlone)
        return `holds a cluster state of cluster ${clusterId}, which nobody may have bootstrapped`;
    }
    return null;
  }

  ended(host: Host, end: End): string | null {
    if (end.kind === 'killed' || end.reason !== 'rejoin') return null;
    const own = this.#clusterOf.get(host.identity.id) ?? '';
    return this.#clusters.size > 1 || this.#clusters.get(own) === false
      ? null
      : `gives way, and there is no other cluster: ${end.message}`;
  }
}
