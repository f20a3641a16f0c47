// Copies each member's info (such as its address) and values (such as its tags) to all the others.
// They travel as *deltas*, the changes since some version (values/values.ts).
//
// Regular gossip (push-counters.ts) carries the version of each member's values, and an agent that
// is behind asks for the delta. That alone would be slow, so agents also forward each fresh change
// once, unasked. New hosts get into every list the same way, as a delta since version 0.

import type { Address } from '../../base/pure/ids.ts';
import { asMonotonic, LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import { utf8ByteLength } from '../../base/pure/text.ts';
import { checksumOf } from '../list/checksums.ts';
import type { LocalMember } from '../list/local-member.ts';
import { DEPARTED, Member } from '../list/member.ts';
import type { MemberList } from '../list/member-list.ts';
import { mergeDigestItem } from '../list/merge.ts';
import {
  type DigestItem,
  type GossipStep,
  LIST_LIMITS,
  type MemberDelta,
  type MemberDeltas,
  type Wanted,
} from '../messages.ts';
import { validateValues } from '../values/value-limits.ts';
import { type ValueChanges, Values } from '../values/values.ts';
import { Backoff } from './backoff.ts';
import { type DigestSender, digestItemOf, FAN_OUT } from './push-counters.ts';

/** What's left of a datagram after the header and the encryption. */
const DATAGRAM_PAYLOAD_BYTES = LIST_LIMITS.datagramBytesMax - 120;
/**
 * The size limit for a TCP message of deltas. If they need several such messages, we send only the
 * first, and the peer requests the rest later.
 */
const TCP_PAYLOAD_BYTES = 256 * 1024;

/**
 * How many versions `overwrite` skips. The member may have made changes that we haven't seen, and
 * our version has to be higher than all of those.
 */
const OVERWRITE_VERSION_GAP = 2 ** 24;
/**
 * How many peers we forward changes to. If each agent tells f peers, about e^-f of all agents miss
 * a change.
 *
 * - `burst`, for several changes at once: few, because agents compare their lists after a burst
 *   anyway.
 * - `single`, for one change: more, because an agent that misses it only notices in a later gossip
 *   round.
 * - `dismissal`, for an operator's removal of a suspect: the most. List checksums only cover live
 *   members, so an agent that misses the removal wouldn't notice.
 */
const FAN_OUT_FOR = { burst: FAN_OUT, single: 4, dismissal: 12 };

export class Replicator {
  readonly #self: LocalMember;
  readonly #list: MemberList;
  readonly #digests: DigestSender;
  readonly #random: Random;
  /** The members whose changes we have yet to pass on, each with the version that we had before. */
  readonly #unsent = new Map<Member, number>();
  /** Keeps us from asking again and again for a version that is on its way, or that we refuse. */
  readonly #requestBackoff = new Backoff();
  #sentOwnVersion: number;

  constructor(self: LocalMember, list: MemberList, digests: DigestSender, random: Random) {
    this.#self = self;
    this.#list = list;
    this.#digests = digests;
    this.#random = random;
    this.#sentOwnVersion = self.values.version;
  }

  get hasChanges(): boolean {
    return this.#unsent.size > 0 || this.#self.values.version > this.#sentOwnVersion;
  }

  /**
   * Requests deltas for the members of which the peer has newer values than we do. Returns whether
   * we sent a request.
   */
  requestDeltas(peer: Address, offered: readonly DigestItem[], step: GossipStep): boolean {
    const wanted = offered
      .map(({ incarnation, version: theirs }) => {
        const version = this.#list.get(incarnation)?.values.version ?? 0;
        if (version >= theirs || (version === 0 && this.#list.isFull)) return null;
        const isDue = this.#requestBackoff.tryAttempt(checksumOf(incarnation, theirs), step.now);
        return isDue ? { incarnation, version } : null;
      })
      .filter((request) => request !== null);
    if (wanted.length > 0) step.send([peer], { kind: 'member-request', wanted });
    return wanted.length > 0;
  }

  /** Sends our own changes, and a batch of those that we have to pass on, to random peers. */
  sendChanges(step: GossipStep): void {
    const deltas: MemberDelta[] = [];
    if (this.#self.values.version > this.#sentOwnVersion) {
      deltas.push(this.#deltaOf(this.#self, this.#sentOwnVersion, step.now));
    }
    this.#sentOwnVersion = this.#self.values.version;
    let fanOut = deltas.length + this.#unsent.size > 1 ? FAN_OUT_FOR.burst : FAN_OUT_FOR.single;
    for (const [member, since] of this.#unsent) {
      if (deltas.length === LIST_LIMITS.entriesMax) break;
      deltas.push(this.#deltaOf(member, since, step.now));
      const isDismissed = member.suspectSince !== null && member.values.get(DEPARTED) !== undefined;
      if (isDismissed) fanOut = FAN_OUT_FOR.dismissal;
      this.#unsent.delete(member);
    }
    sendDeltas(this.#digests.randomAddresses(fanOut), deltas, true, step);
  }

  /** Sends a peer one of our own values and all later changes, unasked. */
  sendOwnValue(key: string, to: Address, step: GossipStep): void {
    const { incarnation, values } = this.#self;
    const versioned = values.find(key);
    if (versioned !== undefined) {
      this.answerRequest(to, [{ incarnation, version: versioned.version - 1 }], step);
    }
  }

  /**
   * Sends all of our values to a few peers before we exit. A peer that has missed an earlier change
   * couldn't apply just the latest delta, and we won't be there to send the rest.
   */
  sendAllOwnValues(step: GossipStep): void {
    // `randomPeers` would skip members that have missed a probe. We no longer read answers, so
    // their misses would never be cleared.
    const liveMembers = this.#list.all.filter(({ isLive }) => isLive);
    const to = this.#random.sample(liveMembers, FAN_OUT).map(({ info }) => info.address);
    sendDeltas(to, [this.#deltaOf(this.#self, 0, step.now)], true, step);
  }

  /**
   * Changes another member's values and spreads them, with a version far above the member's own.
   */
  overwrite(member: Member, changes: ValueChanges, { now }: GossipStep): void {
    const { values } = member;
    member.values = values
      .rewrittenAfter(values.version + OVERWRITE_VERSION_GAP)
      .with(changes, now);
    this.#list.markChanged(member);
    this.#unsent.set(member, 0);
  }

  /** Answers a request with the deltas that the asker lacks. */
  answerRequest(to: Address, wanted: readonly Wanted[], step: GossipStep): void {
    const deltas = wanted
      .map(({ incarnation, version }) => {
        const member = this.#list.isSelf(incarnation) ? this.#self : this.#list.get(incarnation);
        if (member === undefined || member.values.version <= version) return null;
        return this.#deltaOf(member, version, step.now);
      })
      .filter((delta) => delta !== null);
    sendDeltas([to], deltas, false, step);
  }

  /** Applies the deltas that we have received, and queues some of them to be passed on. */
  apply(sender: Member, { members, isNews }: MemberDeltas, step: GossipStep): void {
    for (const update of members) {
      const previousValues = this.#list.get(update.entry.incarnation)?.values ?? Values.NONE;
      const member = this.#applyDelta(update, previousValues, step);
      // Pass on deltas that came unasked, or straight from their member. Any other delta is one
      // that we requested to catch up, so our peers probably have it already.
      if (member === null || !(isNews || member === sender)) continue;
      if (!this.#unsent.has(member)) this.#unsent.set(member, previousValues.version);
    }
  }

  /**
   * Applies one delta, and adds its member if that is new. Returns the member, or null if the delta
   * changed nothing or was refused.
   */
  #applyDelta(update: MemberDelta, previousValues: Values, step: GossipStep): Member | null {
    const { clusterHash, entry: item, delta } = update;
    const identity = update.identity ?? this.#list.get(item.incarnation);
    const values = previousValues.merge(delta, step.now);
    if (values === previousValues || identity === undefined) return null;
    if (validateValues(values) !== null) {
      step.drop('invalid-values');
      return null;
    }
    const sentAtByAge = asMonotonic(step.now - item.ageMs);
    const candidate = new Member(
      identity.id,
      item.incarnation,
      identity.info,
      clusterHash,
      sentAtByAge,
    );
    const member = this.#list.add(candidate);
    if (member === null) {
      step.drop('list-full');
      return null;
    }
    member.values = values;
    // A process's cluster never changes once it is set. So if the member's own packets have named
    // its cluster, we ignore what the delta says.
    if (member.directAt === LONG_AGO || member.clusterHash === 0) {
      this.#list.setCluster(member, clusterHash);
    }
    mergeDigestItem(this.#list, member, item, step.now);
    this.#list.markChanged(member);
    return member;
  }

  #deltaOf(member: Member | LocalMember, since: number, now: MonotonicMs): MemberDelta {
    const { id, info, clusterHash, values } = member;
    // Include the info in a full copy, and in every delta if the info has ever changed. We don't
    // record when it changed, so we can't tell whether the receiver has it.
    const identity = since > 0 && info.meta.version === 1 ? null : { id, info };
    const item = member instanceof Member ? digestItemOf(member, now) : this.#digests.ownItem(now);
    return { identity, clusterHash, entry: item, delta: values.deltaSince(since, now) };
  }
}

/** Sends deltas, in datagrams where possible, so that gossip still works if TCP is blocked. */
function sendDeltas(
  to: readonly Address[],
  deltas: readonly MemberDelta[],
  isNews: boolean,
  step: GossipStep,
): void {
  const small = deltas.filter((delta) => encodedBytesMax(delta) <= DATAGRAM_PAYLOAD_BYTES);
  const large = deltas.filter((delta) => !small.includes(delta));
  const tcpBatches = splitIntoBatches(large, TCP_PAYLOAD_BYTES).slice(0, 1);
  const messages = [...splitIntoBatches(small, DATAGRAM_PAYLOAD_BYTES), ...tcpBatches];
  for (const members of messages) step.send(to, { kind: 'member-deltas', isNews, members });
}

function splitIntoBatches(deltas: readonly MemberDelta[], bytesMax: number): MemberDelta[][] {
  const batches: MemberDelta[][] = [];
  let roomBytes = 0;
  for (const delta of deltas) {
    const bytes = encodedBytesMax(delta);
    if (bytes > roomBytes) {
      batches.push([]);
      roomBytes = bytesMax;
    }
    batches.at(-1)!.push(delta);
    roomBytes -= bytes;
  }
  return batches;
}

/** Returns an upper bound on the encoded size. The numbers cover ids, ages and length prefixes. */
function encodedBytesMax({ identity, delta }: MemberDelta): number {
  // No value has a higher version than the delta, so this size is enough for all of them.
  const versionBytes = delta.version < 2 ** 7 ? 1 : 9;
  let bytes = 43 + versionBytes * (3 + delta.changed.length + delta.kept.length);
  for (const { key, value, ageMs } of delta.changed) {
    const ageBytes = ageMs < 2 ** 32 ? 5 : 9;
    bytes += 5 + ageBytes + key.length + utf8ByteLength(value);
  }
  if (identity === null) return bytes;
  const { name, address, meta } = identity.info;
  return bytes + 42 + utf8ByteLength(name + address + meta.zone + meta.software);
}
