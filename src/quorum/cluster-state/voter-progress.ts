// Notices a voter that stays behind the cluster state. This is only reported, and decides nothing.
//
// Suppose voter C can't read a change that A and B have decided. It still acknowledges heartbeats,
// so it looks healthy. But it can't vote on any later version, and if A fails, nothing fails over.
//
// Being behind isn't enough to tell: while locks change hands, healthy voters nearly always are. So
// we measure how long a voter stays at one version while a newer one exists. That needn't be ours,
// because we may be stuck too, or be C.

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
    if (id === this.#members.own?.id) return this.#replica.version;
    return this.#members.get(id)?.stateVersion ?? 0;
  }

  /** Whether we still hear from this voter, and it has made no progress for T_fail. */
  isBehind(id: NodeId, now: MonotonicMs): boolean {
    const stall = this.#members.get(id)?.stall;
    if (stall?.version !== this.versionOf(id)) return false;
    const { failMs } = this.#timings;
    return stall.forMs > failMs && now - stall.seenAt <= failMs;
  }

  /** Call this once the version in a packet from `sender` has been recorded. */
  observe(sender: ClusterMember, now: MonotonicMs): void {
    const { voterIds, version } = this.#replica;
    if (!voterIds.includes(sender.id)) return;
    const newest = Math.max(version, ...voterIds.map((id) => this.versionOf(id)));
    this.#measure(sender, newest, now);
    if (this.#members.own !== null) this.#measure(this.#members.own, newest, now);
  }

  #measure(member: ClusterMember, newest: number, now: MonotonicMs): void {
    const { stall } = member;
    const version = this.versionOf(member.id);
    // A voter that was cut off had no chance to catch up, so a silence counts as one heartbeat.
    const forMs =
      stall?.version === version
        ? stall.forMs + Math.min(now - stall.seenAt, heartbeatMs(this.#timings))
        : 0;
    member.stall = version < newest ? { version, forMs, seenAt: now } : null;
  }
}
