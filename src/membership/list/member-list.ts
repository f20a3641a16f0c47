// The table of all other members, with indexes so that lookups needn't scan it. member.ts describes
// one record, and merge.ts records the counters that we receive.
//
// Each record is one process, identified by its *incarnation*, so a host that has restarted has
// several records with one name. A member's *source* is the address that its packets come from,
// which may differ from the address that it advertises.

import { type Incarnation, sameIncarnation, shortKeyOf } from '../../base/pure/hash.ts';
import type { Address } from '../../base/pure/ids.ts';
import { LONG_AGO, type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { Timings } from '../../base/pure/timings.ts';
import { LIST_LIMITS } from '../messages.ts';
import { bucketOf, Checksums } from './checksums.ts';
import { ForgottenMembers } from './forgotten.ts';
import type { Member } from './member.ts';
import { type MemberTables, newMemberTables } from './member-tables.ts';

/**
 * The limit on members with the same source. Restarts leave a few, but one host mustn't fill the
 * list.
 */
const MEMBERS_PER_SOURCE_MAX = 16;
/** How many random picks we make per wanted peer, before we settle for fewer peers. */
const PICKS_PER_PEER = 32;
/** How many suspects one call of `expireCountedSuspects` checks. */
const EXPIRY_CHECKS_MAX = 32;

export class MemberList {
  readonly checksums = new Checksums();
  readonly forgotten = new ForgottenMembers();
  readonly newSet: MemberTables['newSet'];
  readonly #upperLayer: { timings(): Timings };
  readonly #ownIncarnation: Incarnation;
  readonly #all: MemberTables['all'];
  readonly #byIncarnation: MemberTables['byIncarnation'];
  readonly #byName: MemberTables['byName'];
  readonly #bySource: MemberTables['bySource'];
  readonly #byCluster: MemberTables['byCluster'];
  readonly #byBucket: MemberTables['byBucket'];
  readonly #notLive: MemberTables['notLive'];
  readonly #countedSuspects: MemberTables['countedSuspects'];
  /** Hosts that became suspect before this time no longer count as part of the fleet. */
  #suspectCutoffAt: number = LONG_AGO;
  #changed = new Set<Member>();

  constructor(
    ownIncarnation: Incarnation,
    upperLayer: { timings(): Timings },
    tables = newMemberTables(),
  ) {
    this.#ownIncarnation = ownIncarnation;
    this.#upperLayer = upperLayer;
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
    return this.#upperLayer.timings();
  }

  get all(): readonly Member[] {
    return this.#all.members;
  }

  get size(): number {
    return this.#all.length;
  }

  /** Whether live members alone fill the list, so that `#makeRoom` has nobody to drop. */
  get isFull(): boolean {
    return this.liveCount >= LIST_LIMITS.membersMax;
  }

  /** Members that are suspect or have departed. */
  get notLive(): Omit<MemberTables['notLive'], 'add' | 'delete'> {
    return this.#notLive;
  }

  /** The suspects that still count toward the size of the fleet (head-count.ts), keyed by name. */
  get countedSuspects(): Omit<MemberTables['countedSuspects'], 'set' | 'delete'> {
    return this.#countedSuspects;
  }

  get liveCount(): number {
    return this.size - this.#notLive.size;
  }

  isSelf(incarnation: Incarnation): boolean {
    return sameIncarnation(incarnation, this.#ownIncarnation);
  }

  get(incarnation: Incarnation): Member | undefined {
    return this.#byIncarnation.get(shortKeyOf(incarnation));
  }

  at(position: number): Member | undefined {
    return this.#all.at(position);
  }

  /** Returns the processes with this name. A restart leaves several for a while. */
  named(name: string): Member[] {
    return [...this.#byName.get(name)];
  }

  inBucket(bucket: number): Iterable<Member> {
    return this.#byBucket.get(bucket);
  }

  /** Returns the members that have joined a cluster other than `clusterHash`. */
  inOtherClusters(clusterHash: number): Member[] {
    const others = [...this.#byCluster.keys()].filter((hash) => hash !== 0 && hash !== clusterHash);
    return others.flatMap((hash) => [...this.#byCluster.get(hash)]);
  }

  // The quorum layer must not depend on the failure detector, so in the next two methods,
  // "recently" means within the fixed timeout `failMs`. Both return false once another process has
  // taken over the member's address.

  /** Whether the member has sent a heartbeat recently, however that reached us. */
  isFresh({ sentAtByCounter, isReplaced }: Member, now: MonotonicMs): boolean {
    return !isReplaced && now - sentAtByCounter < this.timings.failMs;
  }

  /** Whether a packet has come straight from the member recently. */
  isHeardDirectly({ directAt, isReplaced }: Member, now: MonotonicMs): boolean {
    return !isReplaced && now - directAt < this.timings.failMs;
  }

  /** Returns up to `count` different live members, skipping any that have just missed a probe. */
  randomPeers(count: number, random: Random): Member[] {
    const peers = new Set<Member>();
    const wantedCount = Math.min(count, this.liveCount);
    for (let picks = wantedCount * PICKS_PER_PEER; picks > 0 && peers.size < wantedCount; picks--) {
      const member = this.at(random.below(this.size))!;
      if (member.isLive && member.probe.misses === 0) peers.add(member);
    }
    return [...peers];
  }

  /** Returns up to `count` of `countedSuspects`, continuing where the last call stopped. */
  nextCountedSuspects(count: number): Member[] {
    return Array.from({ length: Math.min(count, this.#countedSuspects.size) }, () => {
      const [name, member] = this.#countedSuspects.entries().next().value!;
      this.#countedSuspects.delete(name);
      this.#countedSuspects.set(name, member);
      return member;
    });
  }

  /** Stops counting the hosts that became suspect before `cutoffAt`. Each call checks one batch. */
  expireCountedSuspects(cutoffAt: number): void {
    this.#suspectCutoffAt = cutoffAt;
    for (const member of this.nextCountedSuspects(EXPIRY_CHECKS_MAX)) {
      this.#updateCountedSuspect(member);
    }
  }

  /**
   * Updates the host's record in `countedSuspects`. A host doesn't count if one of its processes is
   * live, if its latest process has departed, or if the suspicion is too old.
   */
  #updateCountedSuspect(member: Member): void {
    const { name } = member.info;
    const processes = [member, ...this.#byName.get(name)];
    const latest = processes.reduce((a, b) => (b.sentAtByAge > a.sentAtByAge ? b : a));
    const isCounted =
      processes.every(({ isLive }) => !isLive) &&
      latest.departed === null &&
      latest.suspectSince! >= this.#suspectCutoffAt;
    if (isCounted) this.#countedSuspects.set(name, latest);
    else this.#countedSuspects.delete(name);
  }

  /**
   * Adds a member. If we already list it, updates its info if the new info is newer. Returns the
   * listed object, or null if there is no room or the member is this process.
   */
  add(member: Member, source: Address | null = null): Member | null {
    const known = this.get(member.incarnation);
    if (known !== undefined) {
      const isNewer = member.info.meta.version > known.info.meta.version;
      // We refuse a change of name, which would break `#byName`. No honest process makes one.
      if (isNewer && member.info.name === known.info.name) {
        known.info = member.info;
        this.markChanged(known);
      }
      return known;
    }
    if (this.isSelf(member.incarnation)) return null;
    if (source !== null && !this.#makeRoomAtSource(source)) return null;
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
   * Returns whether another member fits at this source. If the source is at its limit, drops its
   * oldest member that isn't live. Containers reuse addresses under new names, so dead containers
   * would otherwise lock out new ones.
   */
  #makeRoomAtSource(source: Address): boolean {
    const atSource = this.#bySource.get(source);
    if (atSource.size < MEMBERS_PER_SOURCE_MAX) return true;
    const oldest = [...atSource].find(({ isLive }) => !isLive);
    if (oldest !== undefined) this.remove(oldest);
    return oldest !== undefined;
  }

  /**
   * Returns whether another member fits in the list. If the list is full, tries to drop a member
   * that isn't live. Such members normally stay for an hour, so the old hosts of a replaced fleet
   * would otherwise lock out the new ones.
   */
  #makeRoom(): boolean {
    if (this.size < LIST_LIMITS.membersMax) return true;
    // We only drop gossip-only members, which never have a lease. The others are few, and the
    // quorum layer may need them.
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
   * Gives a replaced member its address back, if it has answered a packet that we sent (at
   * `askedAt`) after the replacement. The other members at that address become replaced instead.
   * This corrects a mistake: a late packet can make a dead process look like the successor of a
   * running one.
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
   * Marks a member as changed if its heartbeat is now newer than that of another process with its
   * name. Users may be shown whichever of the two we heard from last.
   */
  markIfOvertaking(member: Member, previousSentAt: MonotonicMs): void {
    for (const other of this.#byName.get(member.info.name)) {
      const isOvertaken =
        previousSentAt <= other.sentAtByAge && other.sentAtByAge < member.sentAtByAge;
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

  /**
   * Updates the indexes and checksums for a member, and queues it for `takeChanged`. Call this
   * after changing anything about the member that a user could see.
   */
  markChanged(member: Member): void {
    if (member.isLive) this.#notLive.delete(member);
    else this.#notLive.add(member);
    this.checksums.update(member, member.isLive);
    this.#updateCountedSuspect(member);
    this.#changed.add(member);
  }

  /** Returns the members that were added, changed or removed since the last call. */
  takeChanged(): Member[] {
    if (this.#changed.size === 0) return [];
    const changed = [...this.#changed];
    this.#changed = new Set();
    return changed;
  }
}
