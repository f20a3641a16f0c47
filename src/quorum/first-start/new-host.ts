// Tracks when this host may create a cluster (R11 in RULES.md). A *new host* is one without a
// cluster, and the *seeds* are the hosts that the `join` setting names. This file gathers the facts
// about both, and verdicts.ts decides.

import { hash32, type Incarnation, keyOf } from '../../base/pure/hash.ts';
import type { Address } from '../../base/pure/ids.ts';
import { asMonotonic, LONG_AGO, type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { Member, MemberList } from '../../membership/index.ts';
import type { Voter } from '../cluster-state-types.ts';
import type { LocalNode } from '../local-node.ts';
import type { NodeOptions } from '../options.ts';
import type { FirstStartWait } from '../view-types.ts';
import { type NewHostVerdict, newHostVerdict, type Seed } from './verdicts.ts';

/**
 * The key of a gossiped flag. A host sets the flag while it is *rejoining*: it has left its cluster
 * for another, but hasn't joined the other cluster yet.
 */
export const REJOINING = 'rejoining';

/**
 * How long the first host in line waits before it creates the cluster, in base intervals (a sixth
 * of a lease each). That gives the new hosts time to hear each other.
 */
const LISTEN_INTERVALS = 1;
/** A host waits this many base intervals for each host with a lower id to create the cluster. */
const STAGGER_INTERVALS = 4;

interface SeedAnswer {
  readonly sender: Incarnation;
  /** If the sender said that it has no cluster, when we asked. Otherwise null. */
  readonly newAt: MonotonicMs | null;
}

export class NewHost {
  readonly #options: NodeOptions;
  readonly #self: LocalNode;
  readonly #list: MemberList;
  /** The hosts that each target of `join` has resolved to. Each host is a list of addresses. */
  readonly #hostsByTarget = new Map<string, readonly (readonly Address[])[]>();
  /** For each seed address, the last answer to our requests to join there. */
  readonly #answers = new Map<Address, SeedAnswer>();
  /**
   * When we first heard each new host's process. A process never goes back to having no cluster, so
   * one that is new now has been new ever since, even if we didn't hear it all the time.
   */
  readonly #firstHeardAt = new WeakMap<Member, MonotonicMs>();
  /** Since when we have been allowed to create a cluster. Null while we aren't. */
  #allowedSince: MonotonicMs | null = null;
  #createAt: MonotonicMs = NEVER;

  constructor(options: NodeOptions, self: LocalNode, list: MemberList) {
    this.#options = options;
    this.#self = self;
    this.#list = list;
  }

  /** When we are due to create the cluster. NEVER while we may not create one. */
  get createAt(): MonotonicMs {
    return this.#createAt;
  }

  /** Records the addresses that a target of `join` resolved to. A failed lookup has none. */
  recordLookup(target: string, addresses: readonly Address[]): void {
    const hosts = groupByHost(addresses);
    // Keep the answer with the most hosts. A DNS name that lists only healthy hosts returns fewer
    // addresses during a partition, and a minority of the seeds could then pass for a majority.
    if (hosts.length < (this.#hostsByTarget.get(target)?.length ?? 0)) return;
    this.#hostsByTarget.set(target, hosts);
    for (const address of this.#answers.keys()) {
      if (!this.#isSeedAddress(address)) this.#answers.delete(address);
    }
  }

  /** Records the answer to our request to join at a seed's address. It may be our own. */
  recordAnswer(address: Address, answer: SeedAnswer): void {
    if (this.#isSeedAddress(address)) this.#answers.set(address, answer);
  }

  /** Updates `createAt`. If that time has come, returns the new cluster's first voters. */
  checkCreation(now: MonotonicMs): readonly Voter[] | null {
    const verdict = this.#verdict(now);
    if (verdict.kind !== 'create') {
      this.#allowedSince = null;
      this.#createAt = NEVER;
      return null;
    }
    this.#allowedSince ??= now;
    const intervals = LISTEN_INTERVALS + verdict.rank * STAGGER_INTERVALS;
    this.#createAt = asMonotonic(
      this.#allowedSince + intervals * this.#list.timings.baseIntervalMs,
    );
    if (now < this.#createAt) return null;
    return verdict.founders.map(({ id, info }) => ({ id, name: info.name }));
  }

  /**
   * Returns what keeps us from creating a cluster, or null if we only have to wait for `createAt`.
   */
  waitsFor(now: MonotonicMs): FirstStartWait | null {
    const verdict = this.#verdict(now);
    return verdict.kind === 'create' ? null : verdict;
  }

  /** Returns the other new hosts that we hear directly. */
  otherNewHosts(now: MonotonicMs): readonly Member[] {
    const list = this.#list;
    return list.all.filter(
      (member) =>
        isNewHost(member) && list.isFresh(member, now) && list.isHeardDirectly(member, now),
    );
  }

  #verdict(now: MonotonicMs): NewHostVerdict {
    const list = this.#list;
    const newHosts = this.otherNewHosts(now);
    for (const member of newHosts) {
      if (!this.#firstHeardAt.has(member)) this.#firstHeardAt.set(member, member.directSince);
    }
    const newAtBySender = new Map(
      [...this.#answers.values()].map(({ sender, newAt }) => [keyOf(sender), newAt]),
    );
    return newHostVerdict({
      self: this.#self,
      isRejoining: this.#options.isRejoining,
      maxVoters: this.#options.maxVoters,
      mayShareHost: this.#options.mayShareHost,
      resolvedSeeds: this.#resolvedSeeds(),
      listed: list.all,
      hostsWithCluster: list.all.filter(
        (member) => !isNewHost(member) && list.isFresh(member, now),
      ),
      newHosts: newHosts.map((member) => ({
        id: member.id,
        incarnation: member.incarnation,
        info: member.info,
        heardSince: this.#firstHeardAt.get(member)!,
        newAt: newAtBySender.get(keyOf(member.incarnation)) ?? LONG_AGO,
      })),
    });
  }

  /** Returns the seeds in hash order, or null until every target of `join` has been looked up. */
  #resolvedSeeds(): readonly Seed[] | null {
    const targets = inHashOrder([...new Set(this.#options.seeds)]);
    if (targets.some((target) => !this.#hostsByTarget.has(target))) return null;
    return targets.flatMap((target) => {
      const hosts = this.#hostsByTarget.get(target) ?? [];
      // A name that doesn't resolve still counts as one seed. Some platforms publish a host's name
      // only while the host is up, so the name may belong to a seed that is down.
      if (hosts.length === 0) {
        return [{ name: { target, address: null }, addresses: [], answeredBy: [] }];
      }
      return hosts.map((addresses) => ({
        name: { target, address: hosts.length === 1 ? null : addresses[0]! },
        addresses,
        answeredBy: addresses
          .map((address) => this.#answers.get(address)?.sender)
          .filter((id) => id !== undefined),
      }));
    });
  }

  #isSeedAddress(address: Address): boolean {
    return [...this.#hostsByTarget.values()].flat(2).includes(address);
  }
}

function isNewHost({ clusterHash, values }: Member): boolean {
  return clusterHash === 0 && values.get(REJOINING) === undefined;
}

/**
 * Groups the addresses of one DNS name into hosts. A dual-stack host must not count twice, so we
 * count only the family (IPv4 or IPv6) that has more addresses. IPv4 wins a tie, so that all agents
 * choose alike.
 */
function groupByHost(addresses: readonly Address[]): readonly (readonly Address[])[] {
  const ipv6 = addresses.filter((address) => address.startsWith('['));
  const ipv4 = addresses.filter((address) => !address.startsWith('['));
  const family = ipv6.length > ipv4.length ? ipv6 : ipv4;
  return family.length === 1 ? [addresses] : inHashOrder(family).map((address) => [address]);
}

/**
 * Returns the texts sorted by their hash. The first voters must include a majority of the first few
 * seeds (verdicts.ts). In alphabetical order, those seeds would often all be in one zone.
 */
function inHashOrder<Text extends string>(texts: readonly Text[]): Text[] {
  return texts.toSorted().sort((a, b) => hash32(a, 0) - hash32(b, 0));
}
