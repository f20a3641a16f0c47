// Would another cluster have us (R11)?
//
// A host of prod dies, and a host of staging gets its address. They share a key and the default
// name, and staging is older, so prod's hosts would erase their state to join it. But staging runs
// a newer version, or has its own web-1, and turns them away. Nothing could bring prod back.
//
// So an agent asks to join while it still has its state. It checks the answer on behalf of its whole
// cluster, because if only web-1 stayed behind, it would never have a majority again.

import { type Address, type ClusterId, hasRejoinedAs } from '../../base/pure/ids.ts';
import { asMonotonic, LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import {
  type ClusterState,
  featureLevelOf,
  isVoter,
  type Session,
} from '../cluster-state-types.ts';
import type { NodeContext } from '../lifecycle/index.ts';
import { LIMITS, type Refused, type Welcome } from '../message.ts';
import type { Step } from '../step.ts';
import type { MergeObstacle } from '../view-types.ts';

type Host = Pick<Session, 'id' | 'name' | 'address' | 'meta'>;

export class Admission {
  readonly #clusterName: string;
  readonly #context: NodeContext;
  /** The cluster that last agreed to have us, and until when we rely on that. */
  #granted: { readonly by: ClusterId; readonly until: MonotonicMs } | null = null;
  #askAt: MonotonicMs = LONG_AGO;

  constructor(clusterName: string, context: NodeContext) {
    this.#clusterName = clusterName;
    this.#context = context;
  }

  isGrantedBy(cluster: ClusterId, now: MonotonicMs): boolean {
    return this.#granted?.by === cluster && now < this.#granted.until;
  }

  /** Every answer carries a whole cluster state, so we slow down once there is an obstacle. */
  ask(address: Address, step: Step): void {
    if (step.now < this.#askAt) return;
    const { self, list } = this.#context;
    const { baseIntervalMs, failMs } = list.timings;
    this.#askAt = asMonotonic(step.now + (self.mergeObstacle === null ? baseIntervalMs : failMs));
    step.request(
      { kind: 'admission', address },
      { kind: 'join', clusterName: this.#clusterName, info: self.info, disowned: [] },
    );
  }

  onAnswer(address: Address, answer: Welcome | Refused, step: Step): void {
    const { self, list, introductions } = this.#context;
    this.#granted = null;
    if (answer.kind === 'refused') {
      if (answer.reason === 'full') self.mergeObstacle = { kind: 'full' };
      if (answer.reason === 'outdated')
        self.mergeObstacle = { kind: 'outdated', host: self.info.name };
      return;
    }
    if (answer.clusterState === null || self.clusterState === null) return;
    const own = { id: self.id, ...self.info };
    const others = hostsOf(self.clusterState).filter(({ id }) => id !== self.id);
    self.mergeObstacle = obstacleTo(answer.clusterState, [own, ...others]);
    if (self.mergeObstacle !== null) return;
    this.#granted = { by: answer.clusterId, until: asMonotonic(step.now + list.timings.failMs) };
    // Both clusters may be running the same services, so don't wait for its next regular hello.
    introductions.ask([address], step);
  }

  onNoAnswer(reason: string): void {
    this.#context.self.mergeObstacle = { kind: 'unanswered', reason };
  }
}

/** Why that cluster would give one of our hosts no session, or null if it would have them all. */
function obstacleTo(theirs: ClusterState, ours: readonly Host[]): MergeObstacle | null {
  const level = featureLevelOf(theirs.entries);
  const outdated = ours.find(({ meta }) => meta.featureLevel < level);
  if (outdated !== undefined) return { kind: 'outdated', host: outdated.name };

  const byName = new Map(hostsOf(theirs).map((host) => [host.name, host]));
  const newcomers = ours.filter((host) => !isSameHost(host, byName.get(host.name)));
  const namesake = newcomers.find(({ name }) => byName.has(name));
  if (namesake !== undefined) return { kind: 'name-taken', host: namesake.name };

  return byName.size + newcomers.length > LIMITS.membersMax ? { kind: 'full' } : null;
}

/** Both clusters list a host that was reinstalled, or that has gone ahead of us. */
function isSameHost(ours: Host, theirs: Host | undefined): boolean {
  if (theirs === undefined) return false;
  return ours.address === theirs.address || hasRejoinedAs(ours.id, theirs.id);
}

/** The hosts that are running, and the voters, which a cluster expects back. */
function hostsOf(state: ClusterState): readonly Session[] {
  return state.sessions.filter(
    ({ id, end }) => end === null || end === 'fenced' || isVoter(state, id),
  );
}
