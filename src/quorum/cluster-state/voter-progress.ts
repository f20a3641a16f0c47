// Notices a voter that is stuck at an old version of the cluster state. We only report this to
// operators, and no decision of the protocol depends on it.
//
// Suppose voter C can't read a change that A and B have decided. It still acknowledges heartbeats,
// so it looks healthy. But it can't vote on any later version, and if A fails, nothing fails over.
//
// While locks change hands, even healthy voters are nearly always behind. So we measure a voter's
// *stall*: how long it stays at one version while a newer one exists. We compare with the newest
// version of any voter, because this agent may be stuck itself.

import type { NodeId } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import { heartbeatMs, type Timings } from '../../base/pure/timings.ts';
import type { ClusterMember, ClusterMembers } from '../members/index.ts';
import type { Replica } from './replica.ts';

export class VoterProgress {
  readonly #members: ClusterMembers;
  readonly #replica: Replica;
  readonly #timings: Timings;

  constructor(members: ClusterMembers, replica: Replica, timings: Timings) {
    this.#members = members;
    this.#replica = replica;
    this.#timings = timings;
  }

  /** The version of this voter's cluster state, as far as we know. */
  versionOf(id: NodeId): number {
    if (id === this.#members.ownMember?.id) return this.#replica.version;
    return this.#members.get(id)?.stateVersion ?? 0;
  }

  /**
   * Whether we still hear from this voter, and it has been stalled for longer than it takes to
   * declare a silent host failed.
   */
  isStalled(id: NodeId, now: MonotonicMs): boolean {
    const stall = this.#members.get(id)?.stall;
    if (stall?.version !== this.versionOf(id)) return false;
    const { failMs } = this.#timings;
    return stall.forMs > failMs && now - stall.seenAt <= failMs;
  }

  /**
   * If `sender` is a voter, updates its stall and our own. Call this after recording the version in
   * its packet.
   */
  observe(sender: ClusterMember, now: MonotonicMs): void {
    const { voterIds, version } = this.#replica;
    if (!voterIds.includes(sender.id)) return;
    const newestVersion = Math.max(version, ...voterIds.map((id) => this.versionOf(id)));
    this.#updateStall(sender, newestVersion, now);
    if (this.#members.ownMember !== null) {
      this.#updateStall(this.#members.ownMember, newestVersion, now);
    }
  }

  #updateStall(member: ClusterMember, newestVersion: number, now: MonotonicMs): void {
    const { stall } = member;
    const version = this.versionOf(member.id);
    // A voter that was cut off had no chance to catch up, so a gap between its packets counts as
    // one heartbeat interval at most.
    const forMs =
      stall?.version === version
        ? stall.forMs + Math.min(now - stall.seenAt, heartbeatMs(this.#timings))
        : 0;
    member.stall = version < newestVersion ? { version, forMs, seenAt: now } : null;
  }
}
