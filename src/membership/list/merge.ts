// Merges the heartbeat counters that we receive into our list. A counter can come from a peer's
// report, straight from its member, or in a relayed packet. The highest one wins
// (`Member.mergeCounter`).

import type { Incarnation } from '../../base/pure/hash.ts';
import type { Address } from '../../base/pure/ids.ts';
import { asMonotonic, LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { DigestItem, Header } from '../messages.ts';
import type { Member } from './member.ts';
import type { MemberList } from './member-list.ts';

/** Records a heartbeat that a peer reports. Returns false if the counter isn't new to us. */
export function mergeDigestItem(
  list: MemberList,
  member: Member,
  { counter, ageMs, load }: DigestItem,
  now: MonotonicMs,
): boolean {
  if (counter <= member.counter) return false;
  if (member.counter === 0) list.markChanged(member);
  const sentAt = asMonotonic(now - ageMs);
  const { sentAtByAge } = member;
  // The reported age is the peer's own estimate. If we always calibrated the member's clock
  // (member.ts) with it, the errors would add up from agent to agent. So we only do that for the
  // first counter, and afterward use the time of arrival.
  member.mergeCounter(counter, member.calibratedAt === LONG_AGO ? sentAt : now, sentAt);
  list.markIfOvertaking(member, sentAtByAge);
  member.load = load;
  return true;
}

/** Records the heartbeat in a packet that came straight from the member. */
export function mergeHeader(
  list: MemberList,
  member: Member,
  header: Header,
  source: Address,
  now: MonotonicMs,
): void {
  list.setSource(member, source);
  list.setCluster(member, header.clusterHash);
  if (header.counter >= member.counter) member.load = header.load;
  if (member.counter === 0) list.markChanged(member);
  const isAfterGap = !list.isHeardDirectly(member, now);
  const isFirstDirectPacket = member.directAt === LONG_AGO;
  const { sentAtByAge } = member;
  member.mergeDirectCounter(header.counter, now, isAfterGap);
  list.markIfOvertaking(member, sentAtByAge);
  if (isFirstDirectPacket) list.replaceOlderAt(source, member, now);
}

/** Records the heartbeat in a packet that was relayed, or came over TCP. */
export function mergeRelayed(
  list: MemberList,
  incarnation: Incarnation,
  counter: number,
  now: MonotonicMs,
): void {
  const member = list.get(incarnation);
  if (member === undefined) return;
  const { sentAtByAge } = member;
  member.mergeCounter(counter, now);
  list.markIfOvertaking(member, sentAtByAge);
}
