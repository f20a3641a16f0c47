// Gets each new version of the cluster state to every member (R5 in RULES.md).
//
// 1. The proposer pushes a decided change to the members. If the change adds or removes voters,
//    each voter also pushes it to the other voters.
// 2. Pushes can be lost, so every packet carries its sender's version. If the sender is behind, the
//    missing changes are resent by a voter, or by a member that relays the sender's heartbeats.
// 3. A member that stays behind fetches the whole cluster state, a *snapshot*, over TCP.

import type { Address } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import { heartbeatMs, type Timings } from '../../base/pure/timings.ts';
import type { Budget } from '../../membership/index.ts';
import { majorityOf } from '../cluster-state-types.ts';
import type { LocalNode } from '../local-node.ts';
import type { ClusterMember, ClusterMembers, RetryTimeout } from '../members/index.ts';
import { type Step, TCP_REQUEST_COST } from '../step.ts';
import type { Adoption, Replica } from './replica.ts';
import { VoterProgress } from './voter-progress.ts';

/**
 * A change is pushed to the voters and up to this many random members. The others get it when their
 * next heartbeat shows that they are behind.
 */
const RANDOM_RECIPIENTS_MAX = 256;
/**
 * The minimum time between two sends of changes to a member, in base intervals (sixths of a lease).
 */
const RESEND_AFTER_INTERVALS = 1 / 2;
/** How long we must be behind before we fetch a snapshot, in base intervals. */
const SNAPSHOT_AFTER_INTERVALS = 1 / 2;
/**
 * How many voters, on average, resend changes to a member for free. The other voters pay from their
 * *budget*, the rate limit on extra traffic (R14).
 */
const FREE_RESENDER_COUNT = 2;

export class ClusterStateReplicator {
  readonly voterProgress: VoterProgress;
  readonly #self: LocalNode;
  readonly #members: ClusterMembers;
  readonly #replica: Replica;
  readonly #retryTimeout: RetryTimeout;
  readonly #budget: Budget;
  readonly #timings: Timings;
  readonly #random: Random;
  /**
   * When we noticed that a peer has a newer version, or last asked for a snapshot. Adopting a
   * version resets this to null.
   */
  #behindSince: MonotonicMs | null = null;

  constructor(
    self: LocalNode,
    members: ClusterMembers,
    replica: Replica,
    retryTimeout: RetryTimeout,
    budget: Budget,
    timings: Timings,
    random: Random,
  ) {
    this.voterProgress = new VoterProgress(members, replica, timings);
    this.#self = self;
    this.#members = members;
    this.#replica = replica;
    this.#retryTimeout = retryTimeout;
    this.#budget = budget;
    this.#timings = timings;
    this.#random = random;
  }

  /**
   * Called when we start to use a new version. If we proposed its change, we push the change to the
   * members. Otherwise we push only a change of the voters, only if we are now a voter, and only to
   * the old and new voters.
   */
  onAdopted({ clusterState, before, isOwn }: Adoption, step: Step): void {
    this.#behindSince = null;
    const isNewEpoch = clusterState.epoch !== before?.epoch;
    if (!isOwn && !(isNewEpoch && this.#replica.isVoter)) return;
    const deltas = this.#replica.deltasAfter(clusterState.version - 1);
    if (deltas.changes.length === 0) return;

    const voters = [...clusterState.voters, ...(before?.voters ?? [])]
      .map(({ id }) => this.#members.get(id))
      .filter((voter) => voter !== undefined);
    const recipients = new Set(
      isOwn ? [...voters, ...this.#members.sample(RANDOM_RECIPIENTS_MAX, this.#random)] : voters,
    );
    if (this.#members.ownMember !== null) recipients.delete(this.#members.ownMember);
    for (const member of recipients) member.changesSentAt = step.now;
    step.send(
      [...recipients].map(({ info }) => info.address),
      deltas,
    );
  }

  /** Requests a snapshot over TCP. */
  requestSync(target: Address, step: Step): void {
    const { clusterId, info } = this.#self;
    if (clusterId !== null) {
      step.request(
        { kind: 'sync', address: target },
        { kind: 'sync', clusterId, address: info.address, stateHash: this.#replica.hash },
      );
    }
  }

  /**
   * Compares the hash of our cluster state with the hash in a voter's acknowledgement. For the same
   * version, the hashes only differ after a bug or a tampered disk. If a majority of the voters
   * agrees on another hash, we stop voting and fetch their copy.
   */
  compareHash(voter: ClusterMember, version: number, hash: number, step: Step): void {
    voter.reportedStateHash = { version, hash };
    const { version: ownVersion, hash: ownHash, voterIds } = this.#replica;
    if (version !== ownVersion || hash === ownHash) return;

    const agreeing = voterIds
      .map((id) => this.#members.get(id)?.reportedStateHash)
      .filter((reported) => reported?.version === version && reported.hash === hash);
    if (agreeing.length < majorityOf(voterIds.length)) return;
    this.#replica.hasDiverged = true;
    this.requestSync(voter.info.address, step);
  }

  /**
   * Compares our version with the one in a member's packet. If the member is behind, we may resend
   * the changes that it lacks. If we are behind, we eventually ask it for a snapshot.
   */
  compareVersion(member: ClusterMember, memberVersion: number, from: Address, step: Step): void {
    const { now } = step;
    if (memberVersion >= this.#replica.version) member.behindSince = null;
    else if (member.behindSince === null || memberVersion > member.stateVersion) {
      member.behindSince = now;
    }
    // Packets can overtake each other, but a process never goes back to an older version.
    member.stateVersion = Math.max(member.stateVersion, memberVersion);
    this.voterProgress.observe(member, now);

    if (this.#replica.isVoter && this.#needsChanges(member, memberVersion, now)) {
      // Every voter sees that this member is behind, and each resend may cost a TCP connection. So
      // only a few random voters resend for free, and the others need budget.
      const isChosenResender = this.#random.chance(
        FREE_RESENDER_COUNT / this.#replica.voterIds.length,
      );
      if (isChosenResender || this.#budget.trySpend(1, now)) {
        this.resendChanges(member, memberVersion, step);
      }
    }

    if (memberVersion <= (this.#replica.newest?.version ?? 0)) return;
    // Usually the changes are already on their way, so wait a moment before requesting them.
    this.#behindSince ??= now;
    const waitMs = this.#retryTimeout.timeoutMs(
      SNAPSHOT_AFTER_INTERVALS * this.#timings.baseIntervalMs,
    );
    if (now - this.#behindSince < waitMs) return;
    // If we stay behind for another heartbeat interval, we ask even without budget (R14).
    const isStuck = now - this.#behindSince >= heartbeatMs(this.#timings) + waitMs;
    if (!isStuck && !this.#budget.trySpend(TCP_REQUEST_COST, now)) return;
    this.#behindSince = now;
    this.requestSync(from, step);
  }

  /** Sends a member the changes after its version, unless they are already on their way. */
  resendChanges(member: ClusterMember, memberVersion: number, step: Step): void {
    if (!this.#needsChanges(member, memberVersion, step.now)) return;
    member.changesSentAt = step.now;
    step.send([member.info.address], this.#replica.deltasAfter(memberVersion));
  }

  /** Whether the member is behind, and the changes that it lacks aren't already on their way. */
  #needsChanges(member: ClusterMember, memberVersion: number, now: MonotonicMs): boolean {
    // `adoptions` isn't empty if we have only just switched to a new version. The proposer's push
    // is then probably still on its way to the member.
    if (memberVersion >= this.#replica.version || this.#replica.adoptions.length > 0) return false;
    const waitMs = this.#retryTimeout.timeoutMs(
      RESEND_AFTER_INTERVALS * this.#timings.baseIntervalMs,
    );
    return now - member.changesSentAt >= waitMs;
  }
}
