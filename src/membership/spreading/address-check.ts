// Finds out whether the others can reach us at the address that we advertise.
//
// Host A starts before its VPN, and advertises its uplink. Once the VPN is up, all looks well from
// A, because answers return to wherever a packet came from. But nothing that B sends of its own
// accord ever arrives. Only B can see that, and only A can fix it.
//
// So if B's probes go unanswered while A's packets come from somewhere else, B sends a complaint
// there along with each probe. A crash, a pause or a partition affects both alike. If only the
// complaints arrive, the address is wrong. A then gossips that, and its agent looks for another.

import type { Address } from '../../base/pure/ids.ts';
import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { LocalMember } from '../list/local-member.ts';
import type { Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import type { Complaint, GossipStep } from '../messages.ts';

/** The key of a value that says where a member's packets come from, if its address is wrong. */
export const MISADDRESSED = 'misaddressed';

/** Packet loss hardly ever drops this many probes in a row, and spares their complaints. */
const COMPLAINTS_MIN = 6;
/** How long a complaint stands, in multiples of T_fail. */
const STANDS_FACTOR = 4;

export interface WrongAddress {
  /** A peer that can't reach us. */
  readonly peer: Address;
  /** Some other peer can, so another address might do more harm than good. */
  readonly worksForOthers: boolean;
}

/** Complaints whose probes have not arrived. */
interface Streak {
  readonly first: Complaint;
  readonly count: number;
  readonly lastBy: Member;
  readonly lastFrom: Address;
  readonly lastAt: MonotonicMs;
}

export class AddressCheck {
  readonly #self: LocalMember;
  readonly #list: MemberList;
  /** Pushes always go to the advertised address, so each proves that it works for the sender. */
  readonly #pushedAt = new WeakMap<Member, MonotonicMs>();
  /** The members that say that their own address is wrong. */
  readonly #misaddressed = new Set<Member>();
  #lastPushAt: MonotonicMs = LONG_AGO;
  #streak: Streak | null = null;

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

  /** The members that say that their address is wrong, unless they have fallen silent since. */
  misaddressed(now: MonotonicMs): Member[] {
    return [...this.#misaddressed].filter(
      ({ departed, isReplaced, sentAtByAge }) =>
        departed === null &&
        !isReplaced &&
        now - sentAtByAge < STANDS_FACTOR * this.#list.timings.failMs,
    );
  }

  /** Null unless our address has proved to be wrong. */
  verdict(now: MonotonicMs): WrongAddress | null {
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
    // The probe may have overtaken its complaint.
    const sincePushMs = now - (this.#pushedAt.get(sender) ?? LONG_AGO);
    if (sincePushMs < this.#list.timings.baseIntervalMs) return;
    if (complaint.address !== this.#self.info.address) return;
    const { first, count } = this.#currentStreak(now) ?? { first: complaint, count: 0 };
    this.#streak = { first, count: count + 1, lastBy: sender, lastFrom: from, lastAt: now };
  }

  /** Gossips the verdict, or the others would blame a firewall. */
  publish(now: MonotonicMs): void {
    const source = this.verdict(now) === null ? undefined : this.#streak?.first.source;
    if (source !== this.#self.values.get(MISADDRESSED)) {
      this.#self.setValues({ [MISADDRESSED]: source ?? null }, now);
    }
  }

  #currentStreak(now: MonotonicMs): Streak | null {
    const streak = this.#streak;
    if (streak?.first.address !== this.#self.info.address) return null;
    return now - streak.lastAt < STANDS_FACTOR * this.#list.timings.failMs ? streak : null;
  }
}

/** Call this along with every push to a member. */
export function complainIfUnreachable(member: Member, list: MemberList, step: GossipStep): void {
  const { source, info, probe, suspectSince } = member;
  if (source === null || source === info.address) return;
  const isUnanswered = probe.answersDirectly === false || suspectSince !== null;
  if (isUnanswered && list.isHeardDirectly(member, step.now)) {
    step.send([source], { kind: 'complaint', address: info.address, source });
  }
}
