// Rule R11: a cluster never gives up its state for an unrelated one that won't have it.
//
// We don't predict who would be admitted. We note each host that erases a cluster that had formed,
// and watch what it is told until it has a lease again.

import { isSameCluster } from '../../../src/base/pure/ids.ts';
import {
  type ClusterId,
  type CoreEvent,
  type Effect,
  formationOf,
  type Input,
} from '../../../src/quorum/index.ts';
import type { End, Host } from '../world/host.ts';
import type { Checker } from './checker.ts';

export class NotTurnedAway implements Checker {
  readonly rule = 'R11-not-turned-away';
  readonly #formed = new Set<ClusterId>();
  readonly #clusterOf = new Map<Host, ClusterId>();
  /** By address, because a scripted test gives each process a host of its own. */
  readonly #rejoining = new Set<string>();

  stepped(host: Host, input: Input, effects: readonly Effect[]): string | null {
    for (const effect of effects) {
      if (effect.kind !== 'persist') continue;
      const { clusterId, clusterState } = effect.state;
      if (clusterId === null || clusterState === null) continue;
      this.#clusterOf.set(host, clusterId);
      if (formationOf(clusterId, clusterState) === 'formed') this.#formed.add(clusterId);
    }
    if (input.kind !== 'answered' || !this.#rejoining.has(host.address)) return null;
    const { message } = input.envelope;
    return message.kind === 'refused' &&
      ['cluster-name', 'outdated', 'full'].includes(message.reason)
      ? `has erased its cluster for one that refuses it: ${message.reason}`
      : null;
  }

  onEvent(host: Host, { type }: CoreEvent): null {
    if (type === 'quorate') this.#rejoining.delete(host.address);
    return null;
  }

  ended(host: Host, end: End): string | null {
    if (end.kind === 'killed') return null;
    if (end.reason === 'rejoin' && this.#isLatestGeneration(this.#clusterOf.get(host)))
      this.#rejoining.add(host.address);
    return end.reason === 'name-clash' && this.#rejoining.has(host.address)
      ? `has erased its cluster for one in which ${end.message}`
      : null;
  }

  #isLatestGeneration(cluster: ClusterId | undefined): boolean {
    if (cluster === undefined || !this.#formed.has(cluster)) return false;
    return ![...this.#formed].some((other) => isSameCluster(other, cluster) && other > cluster);
  }
}
