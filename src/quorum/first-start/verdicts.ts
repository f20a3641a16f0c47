// Decides how new hosts become exactly one cluster (R11 in RULES.md). These are pure functions of
// the facts that new-host.ts and founder.ts gather.
//
// The *seeds* are the hosts that the `join` setting names. Suppose six new hosts start with the
// seeds A, B and C, while a firewall separates A, B and D from C, E and F. If each side created a
// cluster, both would run every service. So the first voters, or *founders*, must include a
// majority of the *anchors*, which are the first few seeds. Any two attempts then share a founder.
//
// A shared founder isn't enough, though. Say A, B and D try, and a moment later B, C and E do. Even
// without B, each attempt has a majority of its founders. So a cluster forms only when all its
// founders have committed to it, and B can only commit to one.
//
// A founder commits by making its first Paxos promise. Until then it may give up, so that it
// doesn't wait forever for a missing founder. Afterward, it stays until it knows how the attempt
// has ended. Otherwise B could help create a second cluster, unaware that A and D have formed the
// first.

import { type Incarnation, sameIncarnation } from '../../base/pure/hash.ts';
import type { Address, NodeId } from '../../base/pure/ids.ts';
import { FOUNDERS_MIN } from '../cluster-state-types.ts';
import type { MemberInfo } from '../message.ts';
import type { FirstStartWait, SeedName } from '../view-types.ts';
import { isOnSeparateHost, pickFromEmptiestZone } from '../voter-placement.ts';

// ── Before there is a cluster ──

export interface Host {
  readonly id: NodeId;
  readonly incarnation: Incarnation;
  readonly info: MemberInfo;
}

/** Another host without a cluster. It was certainly new from `heardSince` until `newAt`. */
interface NewPeer extends Host {
  /** When we first heard this process. */
  readonly heardSince: number;
  /** When we sent the last request to which it answered that it has no cluster, or LONG_AGO. */
  readonly newAt: number;
}

/** One of the hosts that the targets of `join` resolve to. */
export interface Seed {
  readonly name: SeedName;
  /** Empty if its name has never resolved. */
  readonly addresses: readonly Address[];
  /** The processes that last answered our requests to join at these addresses. */
  readonly answeredBy: readonly Incarnation[];
}

export interface NewHostFacts {
  readonly self: Host;
  /** We have left our cluster for another, and haven't joined that one yet. */
  readonly isRejoining: boolean;
  readonly maxVoters: number;
  /** Whether several founders may have the same IP address. */
  readonly mayShareHost: boolean;
  /** The seeds in hash order, the same on every host. Null until all of `join` is looked up. */
  readonly resolvedSeeds: readonly Seed[] | null;
  /** Everybody on the member list, alive or not. */
  readonly listed: readonly Host[];
  /** The live hosts that have a cluster or are rejoining one, even if known only by gossip. */
  readonly hostsWithCluster: readonly Host[];
  /** The other hosts without a cluster that we hear directly. */
  readonly newHosts: readonly NewPeer[];
}

export type NewHostVerdict =
  /** `rank` is our place in the line of hosts that may create the cluster. The first is 0. */
  | { readonly kind: 'create'; readonly founders: readonly Host[]; readonly rank: number }
  | FirstStartWait;

/** Decides whether a host without a cluster may create one, or else what it is waiting for. */
export function newHostVerdict(facts: NewHostFacts): NewHostVerdict {
  const { self, maxVoters, resolvedSeeds, hostsWithCluster } = facts;
  // If a cluster exists, we must join it instead. That also goes for a cluster that we or others
  // are rejoining. After `quorate voters recover`, most seeds may be between clusters at once, and
  // there would be enough of them to create a second cluster.
  if (facts.isRejoining) return { kind: 'rejoining' };
  if (hostsWithCluster.length > 0) {
    return { kind: 'cluster-heard', hosts: hostsWithCluster.map(nameOf) };
  }
  if (maxVoters < FOUNDERS_MIN) return { kind: 'too-few-voters', maxVoters };
  if (resolvedSeeds === null) return { kind: 'looking-up' };

  // A seed that never votes can't be a founder, so we don't count it.
  const seeds = resolvedSeeds.filter((seed) => !isKnownNeverToVote(seed, [self, ...facts.listed]));
  if (seeds.length === 0) return { kind: 'no-voting-seed' };

  // We need a majority of the seeds, or the missing ones may be running a cluster out of our reach.
  const candidates = [self, ...facts.newHosts].filter(({ info }) => info.meta.hasVoterRole);
  const anchors = anchorsOf(
    hasSeveralTargets(resolvedSeeds) ? mergeSeedsByTarget(seeds) : seeds,
    maxVoters,
  );
  const shortfall = seedShortfall(seeds, candidates) ?? seedShortfall(anchors, candidates);
  if (shortfall !== null) return shortfall;

  // The founders themselves must include most of the anchors, because only founders commit. Any
  // other candidate remains free to found a second cluster.
  const founders = self.info.meta.hasVoterRole ? chooseFounders(facts, candidates, anchors) : [];
  if (founders.length < FOUNDERS_MIN || seedShortfall(anchors, founders) !== null) {
    const needed = Math.max(FOUNDERS_MIN, founders.length + 2);
    return { kind: 'hosts-missing', present: candidates.map(nameOf), needed };
  }

  // With more seeds than anchors, the founders alone may not be a majority of the seeds.
  const unconfirmed = seedShortfall(seeds, newAtOneMoment(founders, facts.newHosts));
  if (unconfirmed !== null) return unconfirmed;

  // Candidates take turns in the order of their ids. Each may pick different founders, so we take
  // our rank among all candidates, rather than among our own founders.
  const rank = Math.min(candidates.filter(({ id }) => id < self.id).length, founders.length);
  return { kind: 'create', founders, rank };
}

/**
 * Returns the founders, and as many other candidates as were certainly new together with them.
 *
 * Hearing a host as new only shows that it was new a little while ago. Suppose we hear seed E, it
 * then joins a cluster that we can't reach, and seeds B and C are wiped. All three look new to us,
 * although a majority of the five seeds has been in that cluster all along. So we look for a moment
 * at which we already heard the hosts, and after which each still said that it had no cluster. The
 * founders needn't say so, because one that has a cluster by now never joins ours.
 */
function newAtOneMoment(founders: readonly Host[], newHosts: readonly NewPeer[]): readonly Host[] {
  const isFounder = ({ id }: Host): boolean => founders.some((founder) => founder.id === id);
  const earliest = Math.max(0, ...newHosts.filter(isFounder).map(({ heardSince }) => heardSince));
  const others = newHosts.filter(
    (host) => host.info.meta.hasVoterRole && !isFounder(host) && host.newAt >= earliest,
  );
  const groups = others.map(({ newAt: moment }) =>
    others.filter(({ heardSince, newAt }) => heardSince <= moment && moment <= newAt),
  );
  const [largest = []] = groups.sort((a, b) => b.length - a.length);
  return [...founders, ...largest];
}

/**
 * Whether the host advertises one of the seed's addresses, or has answered us at one. A host behind
 * NAT or with several addresses may advertise a different one.
 */
function isHostAtSeed({ info, incarnation }: Host, { addresses, answeredBy }: Seed): boolean {
  return (
    addresses.includes(info.address) ||
    answeredBy.some((answerer) => sameIncarnation(answerer, incarnation))
  );
}

/**
 * Whether we know that this seed has a role that never votes. An address can pass from one host to
 * another, so this must hold for every host that we know at the seed's addresses.
 */
function isKnownNeverToVote(seed: Seed, hosts: readonly Host[]): boolean {
  const hostsAtSeed = hosts.filter((host) => isHostAtSeed(host, seed));
  return hostsAtSeed.length > 0 && hostsAtSeed.every(({ info }) => !info.meta.hasVoterRole);
}

/**
 * Returns the anchors. With at most f founders, they are the first 2f − 3 seeds. A majority of the
 * anchors is then f − 1, which leaves one seat for the host that creates the cluster, in case it
 * isn't an anchor.
 */
function anchorsOf(seeds: readonly Seed[], maxVoters: number): readonly Seed[] {
  const foundersMax = maxVoters % 2 === 1 ? maxVoters : maxVoters - 1;
  return seeds.slice(0, 2 * foundersMax - 3);
}

function hasSeveralTargets(seeds: readonly Seed[]): boolean {
  return new Set(seeds.map(({ name }) => name.target)).size > 1;
}

/**
 * Merges the seeds of each target of `join` into one, so that all hosts get the same anchors.
 * Otherwise a name with three addresses would be three anchors, but only one on a host that can't
 * resolve it. That host would fill the other two places with other seeds.
 */
function mergeSeedsByTarget(seeds: readonly Seed[]): readonly Seed[] {
  return [...new Set(seeds.map(({ name }) => name.target))].map((target) => {
    const parts = seeds.filter(({ name }) => name.target === target);
    return {
      name: { target, address: null },
      addresses: parts.flatMap(({ addresses }) => addresses),
      answeredBy: parts.flatMap(({ answeredBy }) => answeredBy),
    };
  });
}

/**
 * Returns null if `hosts` include a majority of `seeds`. Otherwise says which seeds are missing,
 * and how many more we need. A present host counts once, however many seeds lead to it. Missing
 * seeds count separately, because we can't tell whether they are the same host.
 */
function seedShortfall(seeds: readonly Seed[], hosts: readonly Host[]): FirstStartWait | null {
  const hostOfEachSeed = seeds.map((seed) => hosts.find((host) => isHostAtSeed(host, seed)));
  const presentCount = new Set(hostOfEachSeed.filter((host) => host !== undefined)).size;
  const missing = seeds.filter((_, i) => hostOfEachSeed[i] === undefined).map(({ name }) => name);
  if (presentCount > missing.length) return null;
  const needed = Math.floor((missing.length - presentCount) / 2) + 1;
  return { kind: 'seeds-missing', missing, needed };
}

/**
 * Returns an odd number of founders. We pick this host first, and then anchors until the founders
 * include a majority of the anchors. The remaining seats go to the zones with the fewest founders.
 */
function chooseFounders(
  { self, maxVoters, mayShareHost }: NewHostFacts,
  candidates: readonly Host[],
  anchors: readonly Seed[],
): readonly Host[] {
  const byId = candidates.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const chosen = [self];
  const countInZoneOf = (host: Host): number =>
    chosen.filter(({ info }) => info.meta.zone === host.info.meta.zone).length;

  while (chosen.length < maxVoters) {
    const founderAddresses = chosen.map(({ info }) => info.address);
    const needsAnchor = seedShortfall(anchors, chosen) !== null;
    const eligible = byId
      .filter(({ info }) => chosen.every((founder) => founder.info.name !== info.name))
      .filter(({ info }) => isOnSeparateHost(info.address, founderAddresses, mayShareHost))
      .filter((host) => !needsAnchor || anchors.some((anchor) => isHostAtSeed(host, anchor)));
    const next = pickFromEmptiestZone(eligible, countInZoneOf);
    if (next === undefined) break;
    chosen.push(next);
  }
  return chosen.length % 2 === 1 ? chosen : chosen.slice(0, -1);
}

function nameOf({ info }: Host): string {
  return info.name;
}

// ── In a cluster that hasn't formed ──

export interface FounderFacts {
  /** We have made a Paxos promise in this cluster. */
  readonly hasPromised: boolean;
  /** Every founder has made a promise to one of our own ballots. */
  readonly haveAllPromised: boolean;
  /** Every founder acknowledges our lease heartbeats, so each has this cluster on its disk. */
  readonly haveAllJoined: boolean;
  /** Some founder has been missing for `failMs`, the timeout for a silent host. */
  readonly isFounderOverdue: boolean;
  /** The founders have decided to dissolve the cluster. */
  readonly isDissolved: boolean;
  /** A former founder has told us that the cluster can never form. */
  readonly isDisowned: boolean;
}

export type FounderVerdict =
  | 'wait'
  /** Run phase 1 of Paxos, only to collect every founder's promise. */
  | 'canvass'
  /** Propose the first *sessions*, which give members the right to hold locks. */
  | 'form'
  /**
   * Propose an empty change, which ends the cluster. If a voter has already accepted a proposal to
   * form the cluster, Paxos may decide that proposal instead.
   */
  | 'dissolve'
  /** Forget the cluster, and start over as a new host. */
  | 'give-up';

export function founderVerdict(facts: FounderFacts): FounderVerdict {
  const { hasPromised, isFounderOverdue } = facts;
  // The cluster can never form, so even a founder that has promised is free to go.
  if (facts.isDissolved || facts.isDisowned) return 'give-up';
  // The cluster can't form without our promise, so it is safe to leave.
  if (isFounderOverdue && !hasPromised) return 'give-up';
  // Any rival cluster shares a founder with ours, and that founder has now committed to us.
  if (facts.haveAllPromised) return 'form';
  // We answer our own request for promises too, which commits us. So we only ask once every founder
  // has joined.
  if (facts.haveAllJoined) return 'canvass';
  // Had we not promised, an overdue founder would have made us give up above. After our promise,
  // the cluster may have formed without our knowing, so Paxos has to decide its end.
  return isFounderOverdue ? 'dissolve' : 'wait';
}

/**
 * Whether a founder that leaves now may *disown* its cluster, that is, tell other hosts that the
 * cluster can never form. That frees the founders that have promised, which might otherwise wait
 * forever. Once we have promised, the cluster may have formed without our knowing, so we need proof
 * that it hasn't.
 */
export function mayDisown({ hasPromised, isDissolved, isDisowned }: FounderFacts): boolean {
  return !hasPromised || isDissolved || isDisowned;
}
