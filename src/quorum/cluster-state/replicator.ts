// Distributes new cluster states (R5). The proposer sends a decided change to all members. If the voters change, each voter also sends it to the
// others. Each packet contains the version of its sender: members with an older cluster state get the changes, or request them.

import type { Address } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { Timings } from '../../base/pure/timings.ts';
import type { ClusterMember, ClusterMembers } from '../cluster/index.ts';
import { majorityOf } from '../cluster-state-types.ts';
import type { LocalNode } from '../local-node.ts';
import type { Step } from '../step.ts';
import type { Adoption, Replica } from './replica.ts';

/** The maximum number of members that get a change immediately. Others get it after their next heartbeat. */
const RECEIVERS_MAX = 256;
/** In gossip intervals. */
const RESEND_AFTER = 1 / 2;
const SYNC_AFTER_INTERVALS = 1 / 2;

export class ClusterStateReplicator {
  readonly #self: LocalNode;
  readonly #members: ClusterMembers;
  readonly #replica: Replica;
  readonly #gossipMs: number;
  readonly #random: Random;
  /** Since when another member has had a newer cluster state. */
  #behindSince: MonotonicMs | null = null;

  constructor(
    self: LocalNode,
    members: ClusterMembers,
    replica: Replica,
    { gossipMs }: Timings,
    random: Random,
  ) {
    this.#self = self;
    this.#members = members;
    this.#replica = replica;
    this.#gossipMs = gossipMs;
    this.#random = random;
  }

  adopted({ clusterState, before, isOwn }: Adoption, step: Step): void {
    this.#behindSince = null;
    const isNewEpoch = clusterState.epoch !== before?.epoch;
    if (!isOwn && !(isNewEpoch && this.#replica.isVoter)) return;
    const deltas = this.#replica.deltasAfter(clusterState.version - 1);
    if (deltas.changes.length === 0) return;
    const voters = [...clusterState.voters, ...(before?.voters ?? [])].flatMap(
      ({ id }) => this.#members.get(id) ?? [],
    );
    const to = new Set(
      isOwn ? [...voters, ...this.#members.some(RECEIVERS_MAX, this.#random)] : voters,
    );
    if (this.#members.own !== null) to.delete(this.#members.own);
    for (const member of to) member.changesSentAt = step.now;
    step.send(
      [...to].map(({ info }) => info.address),
      deltas,
    );
  }

  /** Requests the cluster state over TCP. */
  requestSync(target: Address, step: Step): void {
    const { clusterId, info } = this.#self;
    if (clusterId !== null)
      step.request(
        { kind: 'sync', at: target },
        { kind: 'sync', clusterId, address: info.address, stateHash: this.#replica.hash },
      );
  }

  /**
   * Compares the content of the cluster state with that of a voter, which has acknowledged a heartbeat. It can only differ after a bug, or if a disk has
   * changed. If most voters have another one, this agent takes theirs.
   */
  verify(voter: ClusterMember, version: number, hash: number, step: Step): void {
    voter.verified = { version, hash };
    const { version: own, hash: ownHash, voterIds } = this.#replica;
    if (version !== own || hash === ownHash) return;
    const seen = voterIds.map((id) => this.#members.get(id)?.verified);
    if (
      seen.filter((one) => one?.version === version && one.hash === hash).length <
      majorityOf(voterIds.length)
    )
      return;
    this.#replica.hasDiverged = true;
    this.requestSync(voter.info.address, step);
  }

  /** Compares the cluster state version of a member. Requests a newer one if its changes do not arrive. `from`: where its packet came from. */
  compare(member: ClusterMember, theirs: number, from: Address, step: Step): void {
    const { now } = step;
    if (theirs >= this.#replica.version) member.behindSince = null;
    else if (member.behindSince === null || theirs > member.stateVersion) member.behindSince = now;
    // Packets can overtake each other, and the cluster state of a process never gets older.
    member.stateVersion = Math.max(member.stateVersion, theirs);
    if (theirs < this.#replica.version) {
      // A cluster state that was decided in this step is sent to all at its end.
      const wasJustSent =
        this.#replica.adoptions.length > 0 ||
        now - member.changesSentAt < RESEND_AFTER * this.#gossipMs;
      if (!this.#replica.isVoter || wasJustSent) return;
      member.changesSentAt = now;
      return step.send([member.info.address], this.#replica.deltasAfter(theirs));
    }
    if (theirs <= (this.#replica.newest?.version ?? 0)) return;
    // Usually the changes are already on their way, so wait a moment before requesting them.
    this.#behindSince ??= now;
    if (now - this.#behindSince < SYNC_AFTER_INTERVALS * this.#gossipMs) return;
    this.#behindSince = now;
    this.requestSync(from, step);
  }
}
