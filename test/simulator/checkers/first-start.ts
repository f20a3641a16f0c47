// Rule R11 (src/quorum/RULES.md): new hosts form at most one cluster, and no host abandons that
// cluster once it has formed. Scenes that deliberately break an assumption are exempt.
//
// The *founders* are the first voters of a new cluster. The cluster has *formed* once they have
// decided to let members run workloads. A founder that gives up before then may *disown* the
// cluster, by telling the others that the cluster can never form.
//
// Mistakes here seldom lead to harm that other checkers would see, such as two holders of one lock.
// So we look for the mistakes themselves, in what the hosts write to disk.

import { type ClusterId, type Effect, formationOf, type Input } from '../../../src/quorum/index.ts';
import type { Host, ProcessEnd } from '../world/host.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';

export class FirstStart implements Checker {
  readonly rule = 'R11-first-start';
  readonly #world: World;
  /** The clusters that began with several founders, whether or not they formed. */
  readonly #jointlyFounded = new Set<ClusterId>();
  /** Every cluster that has formed, however it began. */
  readonly #formed = new Set<ClusterId>();
  readonly #disowned = new Set<ClusterId>();
  /** The last cluster that each host has written to its disk. */
  readonly #clusterOf = new Map<Host, ClusterId>();

  constructor(world: World) {
    this.#world = world;
  }

  stepped(host: Host, _input: Input, effects: readonly Effect[]): string | null {
    for (const effect of effects) {
      if (effect.kind !== 'persist') continue;
      const { clusterId, clusterState, disowned } = effect.state;
      for (const cluster of disowned) this.#disowned.add(cluster);
      if (clusterId !== null && clusterState !== null) {
        this.#clusterOf.set(host, clusterId);
        const formation = formationOf(clusterId, clusterState);
        if (formation === 'forming' && clusterState.voters.length > 1) {
          this.#jointlyFounded.add(clusterId);
        }
        if (formation === 'formed') this.#formed.add(clusterId);
      }
      const problem = this.#findProblem();
      if (problem !== null) return problem;
    }
    return null;
  }

  ended(host: Host, end: ProcessEnd): string | null {
    if (end.kind === 'killed' || end.reason !== 'rejoin') return null;
    const isOnlyFormedCluster =
      this.#formed.size === 1 && this.#formed.has(this.#clusterOf.get(host)!);
    return isOnlyFormedCluster && this.#world.brokenAssumption === null
      ? `abandons the only cluster that has formed: ${end.message}`
      : null;
  }

  #findProblem(): string | null {
    const formed = [...this.#jointlyFounded].filter((cluster) => this.#formed.has(cluster));
    const disowned = formed.find((cluster) => this.#disowned.has(cluster));
    if (disowned !== undefined) return `${disowned} has formed, but a host says that it never can`;
    return formed.length > 1 && this.#world.brokenAssumption === null
      ? `two clusters have formed: ${formed.join(' and ')}`
      : null;
  }
}
