// The table of all other members, with the indexes that keep every lookup independent of its size.
// merge.ts enters the counters that we receive.

import { type Incarnation, sameIncarnation, shortKeyOf } from '../../base/pure/hash.ts';
import type { Address } from '../../base/pure/ids.ts';
import { LONG_AGO, type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { Timings } from '../../base/pure/timings.ts';
import { LIST_LIMITS } from '../messages.ts';
import { bucketOf, Checksums } from './checksums.ts';
import { Forgotten } from './forgotten.ts';
import type { Member } from './member.ts';
import { type MemberTables, newMemberTables } from './member-tables.ts';

/** Restarts leave a few processes per address. The limit stops one host from filling the list. */
const PER_ADDRESS_MAX = 16;
/** Random picks per peer that we need, before we conclude that few members are reachable. */
const PICKS_PER_PEER = 32;
const RECOUNTS_MAX = 32;

export class MemberList {
  readonly checksums = new Checksums();
  readonly forgotten = new Forgotten();
  readonly newSet: MemberTables['newSet'];
  readonly #above: { timings(): Timings };
  readonly #own: Incarnation;
  readonly #all: MemberTables['all'];
  readonly #byIncarnation: MemberTables['byIncarnation'];
  readonly #byName: MemberTables['byName'];
  readonly #bySource: MemberTables['bySource'];
  readonly #byCluster: MemberTables['byCluster'];
  readonly #byBucket: MemberTables['byBucket'];
  readonly #notLive: MemberTables['notLive'];
  readonly #countedSuspects: MemberTables['countedSuspects'];
  /** Hosts that we have suspected since before this time are no longer part of the fleet. */
  #countedSince: number = LONG_AGO;
  #changed = new Set<Member>();

  constructor(own: Incarnation, above: { timings(): Timings }, tables = newMemberTables()) {
    this.#own = own;
    this.#above = above;
    this.newSet = tables.newSet;
    this.#all = tables.all;
    this.#byIncarnation = tables.byIncarnation;
    this.#byName = tables.byName;
    this.#bySource = tables.bySource;
    this.#byCluster = tables.byCluster;
    this.#byBucket = tables.byBucket;
    this.#notLive = tables.notLive;
    this.#countedSuspects = tables.countedSuspects;
  }

  get timings(): Timings {
    return this.#above.timings();
  }

  get all(): readonly Member[] {
    return this.#all.members;
  }

  get size(): number {
    return this.#all.length;
  }

  /** Members that aren't live don't count, because a new one takes their place (`#makeRoom`). */
  get isFull(): boolean {
    return this.liveCount >= LIST_LIMITS.membersMax;
  }

  /** Members that are suspect or have departed. */
  get notLive(): Omit<MemberTables['notLive'], 'add' | 'delete'> {
    return this.#notLive;
  }

  /** By name, the suspects that still count as part of the fleet (head-count.ts). */
  get countedSuspects(): Omit<MemberTables['countedSuspects'], 'set' | 'delete'> {
    return this.#countedSuspects;
  }

  get liveCount(): number {
    return this.size - this.#notLive.size;
  }

  isSelf(incarnation: Incarnation): boolean {
    return sameIncarnation(incarnation, this.#own);
  }

  get(incarnation: Incarnation): Member | undefined {
    return this.#byIncarnation.get(shortKeyOf(incarnation));
  }

  at(position: number): Member | undefined {
    return this.#all.at(position);
  }

  /** After a restart, several processes have the same name for a while. */
  named(name: string): Member[] {
    return [...this.#byName.get(name)];
  }

  inBucket(bucket: number): Iterable<Member> {
    return this.#byBucket.get(bucket);
  }

  /** The members that have joined some other cluster than this one. */
  outside(clusterHash: number): Member[] {
    const others = [...this.#byCluster.keys()].filter((hash) => hash !== 0 && hash !== clusterHash);
    return others.flatMap((hash) => [...this.#byCluster.get(hash)]);
  }

  // The layer above must not depend on phi, so these two use a fixed timeout.

  isFresh({ sentAtByCounter, isReplaced }: Member, now: MonotonicMs): boolean {
    return !isReplaced && now - sentAtByCounter < this.timings.failMs;
  }

  isHeardDirectly({ directAt, isReplaced }: Member, now: MonotonicMs): boolean {
    return !isReplaced && now - directAt < this.timings.failMs;
  }

  /** Up to `count` different live members whose current probe, if any, has had no miss. */
  randomPeers(count: number, random: Random): Member[] {
    const peers = new Set<Member>();
    const wanted = Math.min(count, this.liveCount);
    for (let picks = wanted * PICKS_PER_PEER; picks > 0 && peers.size < wanted; picks--) {
      const member = this.at(random.below(this.size))!;
      if (member.isLive && member.probe.misses === 0) peers.add(member);
    }
    return [...peers];
  }

  /** Returns them in turn, up to `count` at a time. */
  nextCountedSuspects(count: number): Member[] {
    return Array.from({ length: Math.min(count, this.#countedSuspects.size) }, () => {
      const [name, member] = this.#countedSuspects.entries().next().value!;
      this.#countedSuspects.delete(name);
      this.#countedSuspects.set(name, member);
      return member;
    });
  }

  /** Stops counting the hosts that have been suspect since before this time, some at each call. */
  stopCounting(before: number): void {
    this.#countedSince = before;
    for (const member of this.nextCountedSuspects(RECOUNTS_MAX)) this.#updateCounted(member);
  }

  /** Counts a host as suspect unless its agent has restarted, or has said goodbye. */
  #updateCounted(member: Member): void {
    const { name } = member.info;
    const processes = [member, ...this.#byName.get(name)];
    const latest = processes.reduce((a, b) => (b.sentAtByAge > a.sentAtByAge ? b : a));
    const isCounted =
      processes.every(({ isLive }) => !isLive) &&
      latest.departed === null &&
      latest.suspectSince! >= this.#countedSince;
    if (isCounted) this.#countedSuspects.set(name, latest);
    else this.#countedSuspects.delete(name);
  }

  /** Returns the member as it's listed now, or null if there is no room for it. */
  add(member: Member, source: Address | null = null): Member | null {
    const known = this.get(member.incarnation);
    if (known !== undefined) {
      const isNewer = member.info.meta.version > known.info.meta.version;
      // The index relies on the name, which an honest process never changes.
      if (isNewer && member.info.name === known.info.name) {
        known.info = member.info;
        this.markChanged(known);
      }
      return known;
    }
    if (this.isSelf(member.incarnation)) return null;
    if (source !== null && !this.#makeRoomAt(source)) return null;
    if (!this.#makeRoom()) return null;
    this.#all.push(member);
    this.#byIncarnation.set(shortKeyOf(member.incarnation), member);
    this.#byName.add(member.info.name, member);
    this.#byCluster.add(member.clusterHash, member);
    this.#byBucket.add(bucketOf(member.incarnation), member);
    this.markChanged(member);
    return member;
  }

  /**
   * If the address is at its limit, drops the oldest member there that isn't live. Containers reuse
   * addresses under ever new names, and would otherwise be locked out by their predecessors.
   */
  #makeRoomAt(source: Address): boolean {
    const present = this.#bySource.get(source);
    if (present.size < PER_ADDRESS_MAX) return true;
    const oldest = [...present].find(({ isLive }) => !isLive);
    if (oldest !== undefined) this.remove(oldest);
    return oldest !== undefined;
  }

  /**
   * If the list is at its limit, drops a member that isn't live. Those stay for an hour, so when a
   * large fleet is replaced, its old hosts would otherwise lock out the new ones.
   */
  #makeRoom(): boolean {
    if (this.size < LIST_LIMITS.membersMax) return true;
    // Only gossip-only members are numerous. The layer above may still need any other.
    for (const member of this.#notLive) {
      if (!member.info.meta.isGossipOnly) continue;
      this.remove(member);
      return true;
    }
    return false;
  }

  remove(member: Member): void {
    if (this.get(member.incarnation) !== member) return;
    this.#all.delete(member);
    this.#byIncarnation.delete(shortKeyOf(member.incarnation));
    this.#byName.delete(member.info.name, member);
    this.#byCluster.delete(member.clusterHash, member);
    this.#byBucket.delete(bucketOf(member.incarnation), member);
    this.checksums.update(member, false);
    this.forgotten.add(member);
    if (member.source !== null) this.#bySource.delete(member.source, member);
    this.#notLive.delete(member);
    if (this.#countedSuspects.get(member.info.name) === member) {
      this.#countedSuspects.delete(member.info.name);
    }
    this.#changed.add(member);
  }

  /** Records the address that the member's packets come from. */
  setSource(member: Member, source: Address): void {
    if (member.source === source) return;
    if (member.source !== null) this.#bySource.delete(member.source, member);
    this.#bySource.add(source, member);
    member.source = source;
  }

  /** Marks the older processes at this address as replaced, since only one can have the port. */
  replaceOlderAt(source: Address, successor: Member, now: MonotonicMs): void {
    for (const earlier of this.#bySource.get(source)) {
      if (earlier.beganAt < successor.beganAt) this.#setReplacedAt(earlier, now);
    }
  }

  /**
   * A replaced member gets its address back if it answers a push that we sent after it was
   * replaced. A late packet can make a dead process look like the successor of a running one.
   */
  reclaimSource(member: Member, source: Address, askedAt: MonotonicMs): void {
    if (askedAt < member.replacedAt) return;
    for (const other of this.#bySource.get(source)) {
      this.#setReplacedAt(other, other === member ? NEVER : askedAt);
    }
  }

  #setReplacedAt(member: Member, replacedAt: MonotonicMs): void {
    member.replacedAt = replacedAt;
    this.markChanged(member);
  }

  /**
   * Marks a member as changed once its heartbeat is newer than that of another with the same name,
   * because users may be shown whichever we heard from last.
   */
  markOvertaken(member: Member, seenBefore: MonotonicMs): void {
    for (const other of this.#byName.get(member.info.name)) {
      const isOvertaken = seenBefore <= other.sentAtByAge && other.sentAtByAge < member.sentAtByAge;
      if (isOvertaken) this.markChanged(member);
    }
  }

  setCluster(member: Member, clusterHash: number): void {
    if (member.clusterHash === clusterHash) return;
    this.#byCluster.delete(member.clusterHash, member);
    this.#byCluster.add(clusterHash, member);
    member.clusterHash = clusterHash;
    this.markChanged(member);
  }

  /** Call this after changing anything about a member that a user could see. */
  markChanged(member: Member): void {
    if (member.isLive) this.#notLive.delete(member);
    else this.#notLive.add(member);
    this.checksums.update(member, member.isLive);
    this.#updateCounted(member);
    this.#changed.add(member);
  }

  /** The members that were added, changed or removed since the last call. */
  takeChanged(): Member[] {
    if (this.#changed.size === 0) return [];
    const changed = [...this.#changed];
    this.#changed = new Set();
    return changed;
  }
}
