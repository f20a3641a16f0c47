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
  majorityOf,
  type Session,
} from '../cluster-state-types.ts';
import type { NodeContext } from '../lifecycle/index.ts';
import { LIMITS, type Refused, type Welcome } from '../message.ts';
import type { Step } from '../step.ts';
import type { MergeObstacle } from '../view-types.ts';

type Host = Pick<Session, 'id' | 'name' | 'address' | 'meta'>;

/** The gossiped value in which an agent names the key that it encrypts with. */
export const CURRENT_KEY = 'key';

const PATIENCE_MS = {
  /** Once we stay apart, the other cluster starts its services, so a brief outage mustn't count. */
  network: 30_000,
  /** A namesake that is down may be rebooting. If it stays down, our host has taken its place. */
  namesake: 600_000,
};

/** A cluster has a place for all of our hosts. */
interface Offer {
  readonly by: ClusterId;
  readonly state: ClusterState;
  readonly until: MonotonicMs;
}

export class Admission {
  readonly #clusterName: string;
  readonly #context: NodeContext;
  #offer: Offer | null = null;
  #askAt: MonotonicMs = LONG_AGO;
  /** When we first saw that each namesake's session had ended. */
  #downSince: ReadonlyMap<string, MonotonicMs> = new Map();
  /** Since when we have kept asking. */
  #waitingSince: MonotonicMs = LONG_AGO;

  constructor(clusterName: string, context: NodeContext) {
    this.#clusterName = clusterName;
    this.#context = context;
  }

  isGrantedBy(cluster: ClusterId, now: MonotonicMs): boolean {
    const offer = this.#offer;
    return offer?.by === cluster && now < offer.until && this.#hearsMajority(offer.state, now);
  }

  ask(address: Address, step: Step): void {
    if (step.now < this.#askAt) return;
    const { self, list } = this.#context;
    if (step.now - this.#askAt > list.timings.failMs) this.#waitingSince = step.now;
    this.#askAt = asMonotonic(step.now + list.timings.baseIntervalMs);
    step.request(
      { kind: 'admission', address },
      { kind: 'join', clusterName: this.#clusterName, info: self.info, disowned: [] },
    );
  }

  onAnswer(answer: Welcome | Refused, step: Step): void {
    const { self, list, introductions } = this.#context;
    this.#offer = null;
    if (answer.kind === 'refused') {
      if (answer.reason === 'full') self.mergeObstacle = { kind: 'full' };
      if (answer.reason === 'outdated')
        self.mergeObstacle = { kind: 'outdated', host: self.info.name };
      return;
    }
    const { clusterId: by, clusterState: state } = answer;
    if (state === null || self.clusterState === null) return;
    // A cluster state can be large, so we don't ask again while we have a recent one.
    this.#askAt = asMonotonic(step.now + list.timings.failMs);

    const own = { id: self.id, ...self.info };
    const others = hostsOf(self.clusterState).filter(({ id }) => id !== self.id);
    self.mergeObstacle = this.#findObstacle(state, [own, ...others], step.now);
    if (self.mergeObstacle !== null) return;
    this.#offer = { by, state, until: this.#askAt };
    const addresses = votersOf(state).map(({ address }) => address);
    introductions.ask(addresses, step);
    if (!this.#hearsMajority(state, step.now)) this.onUnreachable(step.now);
  }

  onUnreachable(now: MonotonicMs): void {
    if (now - this.#waitingSince >= PATIENCE_MS.network)
      this.#context.self.mergeObstacle ??= { kind: 'unreachable' };
  }

  /** Call this when no other cluster is heard anymore. */
  forget(): void {
    this.#offer = null;
    this.#context.self.mergeObstacle = null;
  }

  /** Why that cluster would give one of our hosts no session, or null if it would have them all. */
  #findObstacle(
    theirs: ClusterState,
    ours: readonly Host[],
    now: MonotonicMs,
  ): MergeObstacle | null {
    const level = featureLevelOf(theirs.entries);
    const outdated = ours.find(({ meta }) => meta.featureLevel < level);
    if (outdated !== undefined) return { kind: 'outdated', host: outdated.name };

    const byName = new Map(hostsOf(theirs).map((host) => [host.name, host]));
    const newcomers = ours.filter((host) => !isSameHost(host, byName.get(host.name)));
    const namesakes = newcomers.flatMap(({ name }) => byName.get(name) ?? []);
    this.#downSince = new Map(
      namesakes
        .filter(({ end }) => end !== null)
        .map(keyOf)
        .map((key) => [key, this.#downSince.get(key) ?? now]),
    );
    const namesake = namesakes.find(
      (session) => now - (this.#downSince.get(keyOf(session)) ?? now) < PATIENCE_MS.namesake,
    );
    if (namesake !== undefined) return { kind: 'name-taken', host: namesake.name };

    return byName.size + newcomers.length > LIMITS.membersMax ? { kind: 'full' } : null;
  }

  /**
   * A session takes a majority (L1), but a firewall may only let the reused address through. And if
   * either cluster has changed its key, we only hear each other until the old one is dropped.
   */
  #hearsMajority(state: ClusterState, now: MonotonicMs): boolean {
    const { self, list } = this.#context;
    const heard = votersOf(state).filter(({ incarnation }) => {
      const member = list.get(incarnation);
      if (member === undefined || !list.isHeardDirectly(member, now)) return false;
      return member.values.get(CURRENT_KEY) === self.values.get(CURRENT_KEY);
    });
    return heard.length >= majorityOf(state.voters.length);
  }
}

function keyOf({ id, number }: Session): string {
  return `${id} ${number}`;
}

/** Both clusters list a host that was reinstalled, or that has gone ahead of us. */
function isSameHost(ours: Host, theirs: Host | undefined): boolean {
  if (theirs === undefined) return false;
  return ours.address === theirs.address || hasRejoinedAs(ours.id, theirs.id);
}

/** Includes the hosts that are down. */
function hostsOf({ sessions }: ClusterState): readonly Session[] {
  return sessions.filter(({ end }) => end !== 'left');
}

function votersOf(state: ClusterState): readonly Session[] {
  return state.sessions.filter(({ id }) => isVoter(state, id));
}
