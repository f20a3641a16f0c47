// Finds out whether the others can reach us at the address that we advertise.
//
// Suppose host A starts before its VPN, and advertises its uplink's address. Once the VPN is up,
// whatever B sends to that address is lost. A doesn't notice, because B answers A's own packets at
// their source address, which works.
//
// So if A doesn't answer B's probes, but A's packets arrive from another address, B sends a
// *complaint* to that source address with each probe. A crash or a partition would stop probes and
// complaints alike. If only the complaints arrive, A knows that its advertised address is wrong. A
// then gossips that fact, and looks for another address.

import type { Address } from '../../base/pure/ids.ts';
import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import type { Complaint, GossipStep } from '../messages.ts';

/** A member with a wrong address gossips this key. The value is where its packets come from. */
export const MISADDRESSED = 'misaddressed';

/**
 * How many complaints in a row prove our address wrong. Random loss would hardly ever drop this
 * many probes and spare their complaints.
 */
const COMPLAINTS_MIN = 6;
/** How long a complaint stays valid, in multiples of `Timings.failMs` (4.5 s by default). */
const COMPLAINT_TTL_FACTOR = 4;

export interface WrongAddressEvidence {
  /** A peer that can't reach us. */
  readonly peer: Address;
  /** Another peer can reach us, so changing our address might do more harm than good. */
  readonly worksForOthers: boolean;
}

/** A series of complaints that arrived without their probes. */
interface ComplaintStreak {
  readonly first: Complaint;
  readonly count: number;
  readonly lastBy: Member;
  readonly lastFrom: Address;
  readonly lastAt: MonotonicMs;
}

export class AddressCheck {
  readonly #self: LocalMember;
  readonly #list: MemberList;
  /**
   * When each member's last *push* (regular gossip or a probe) arrived. Pushes go to our advertised
   * address, so they prove that the sender can reach it.
   */
  readonly #pushedAt = new WeakMap<Member, MonotonicMs>();
  /** The members that say that their own address is wrong. */
  readonly #misaddressed = new Set<Member>();
  #lastPushAt: MonotonicMs = LONG_AGO;
  #streak: ComplaintStreak | null = null;

  constructor(self: LocalMember, list: MemberList) {
    this.#self = self;
    this.#list = list;
  }

  /** Call this for each member that has been added, changed or removed. */
  observeChange(member: Member): void {
    const isListed = this.#list.get(member.incarnation) === member;
    if (isListed && member.values.get(MISADDRESSED) !== undefined) this.#misaddressed.add(member);
    else this.#misaddressed.delete(member);
  }

  /** Returns the members that say that their address is wrong, unless they have gone silent. */
  misaddressedMembers(now: MonotonicMs): Member[] {
    return [...this.#misaddressed].filter(
      ({ departed, isReplaced, sentAtByAge }) =>
        departed === null &&
        !isReplaced &&
        now - sentAtByAge < COMPLAINT_TTL_FACTOR * this.#list.timings.failMs,
    );
  }

  /** Returns the evidence that our address is wrong, or null if we have too few complaints. */
  wrongAddressEvidence(now: MonotonicMs): WrongAddressEvidence | null {
    const streak = this.#currentStreak(now);
    if (streak === null || streak.count < COMPLAINTS_MIN) return null;
    const worksForOthers = now - this.#lastPushAt < 2 * this.#list.timings.failMs;
    return { peer: streak.lastFrom, worksForOthers };
  }

  observePush(sender: Member, now: MonotonicMs): void {
    this.#pushedAt.set(sender, now);
    this.#lastPushAt = now;
    if (this.#streak?.lastBy === sender) this.#streak = null;
  }

  observeComplaint(sender: Member, from: Address, complaint: Complaint, now: MonotonicMs): void {
    // Ignore a complaint whose probe has arrived just ahead of it.
    const sincePushMs = now - (this.#pushedAt.get(sender) ?? LONG_AGO);
    if (sincePushMs < this.#list.timings.baseIntervalMs) return;
    if (complaint.address !== this.#self.info.address) return;
    const { first, count } = this.#currentStreak(now) ?? { first: complaint, count: 0 };
    this.#streak = { first, count: count + 1, lastBy: sender, lastFrom: from, lastAt: now };
  }

  /**
   * Sets or clears `MISADDRESSED`. In a connection test, a wrong address looks like a firewall, so
   * other hosts need this value to report the right cause.
   */
  publish(now: MonotonicMs): void {
    const source = this.wrongAddressEvidence(now) === null ? undefined : this.#streak?.first.source;
    if (source !== this.#self.values.get(MISADDRESSED)) {
      this.#self.setValues({ [MISADDRESSED]: source ?? null }, now);
    }
  }

  /** Returns the streak, or null if it has expired or is about an address that we no longer use. */
  #currentStreak(now: MonotonicMs): ComplaintStreak | null {
    const streak = this.#streak;
    if (streak?.first.address !== this.#self.info.address) return null;
    return now - streak.lastAt < COMPLAINT_TTL_FACTOR * this.#list.timings.failMs ? streak : null;
  }
}

/**
 * Sends a complaint to a member that doesn't answer at its advertised address, but whose packets
 * arrive from another. Call this along with every push.
 */
export function complainIfUnreachable(member: Member, list: MemberList, step: GossipStep): void {
  const { source, info, probe, suspectSince } = member;
  if (source === null || source === info.address) return;
  const isUnanswered = probe.answersDirectly === false || suspectSince !== null;
  if (isUnanswered && list.isHeardDirectly(member, step.now)) {
    step.send([source], { kind: 'complaint', address: info.address, source });
  }
}
