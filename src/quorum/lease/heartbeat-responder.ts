// The voter's side of a heartbeat: records what the heartbeat says about its sender, and
// acknowledges it (R3 in RULES.md). vote/acceptor.ts decides whether the ack renews the lease of
// the sender's *session*, which is its right to run workloads. The sender's side is in
// heartbeats.ts.

import type { Address } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import { heartbeatMs, type Timings } from '../../base/pure/timings.ts';
import type { Replica } from '../cluster-state/index.ts';
import { NO_SESSION, openSessionOf } from '../cluster-state-types.ts';
import type { ClusterMember, ClusterMembers } from '../members/index.ts';
import type { Ack, Envelope, Heartbeat } from '../message.ts';
import type { PeerRouter } from '../routing/index.ts';
import type { Step } from '../step.ts';
import type { Acceptor, VoteChecker } from '../vote/index.ts';

/** The sender's heartbeat counter and cluster state version, from the packet's header. */
export type HeartbeatHeader = Pick<Envelope, 'counter' | 'stateVersion'>;

interface Dependencies {
  readonly members: ClusterMembers;
  readonly replica: Replica;
  readonly timings: Timings;
  readonly acceptor: Acceptor;
  readonly voteChecker: VoteChecker;
  readonly router: PeerRouter;
  /**
   * Renews the member's lock requests (R8). Returns false instead if our copy of them doesn't match
   * `hash`.
   */
  readonly renewRequests: (member: ClusterMember, hash: number, now: MonotonicMs) => boolean;
}

export class HeartbeatResponder {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /**
   * Records and acknowledges a heartbeat. Returns true if the voters have something new to decide:
   * the sender wants a session, or has ended one.
   *
   * `from` is the packet's source address, or null if it was forwarded. We reply there, in case the
   * member has moved. `nextHeartbeatInMs` is the time until our own next heartbeat.
   */
  receiveHeartbeat(
    member: ClusterMember,
    heartbeat: Heartbeat,
    header: HeartbeatHeader,
    from: Address | null,
    nextHeartbeatInMs: number,
    step: Step,
  ): boolean {
    const { members, voteChecker, router, renewRequests } = this.#deps;
    if (members.holdsId(member)) voteChecker.recordWriteCount(member, heartbeat.writeCount);
    const needsDecision = this.recordHeartbeat(member, heartbeat, header, step.now);
    const knowsRequests = renewRequests(member, heartbeat.requestsHash, step.now);
    const ack = this.acknowledge(
      member,
      heartbeat,
      header,
      { isDirect: from !== null, nextHeartbeatInMs, knowsRequests },
      step.now,
    );
    if (ack !== null) router.sendToMember(member.id, ack, step, from ?? member.info.address);
    return needsDecision;
  }

  /**
   * Updates `member` from a heartbeat, unless a newer one has already arrived. Returns true if the
   * heartbeat newly asks for a session or reports one as over.
   */
  recordHeartbeat(
    member: ClusterMember,
    { isVoterCandidate, isStable, wantsSession, session }: Heartbeat,
    { counter, stateVersion }: HeartbeatHeader,
    now: MonotonicMs,
  ): boolean {
    if (counter < member.lastHeartbeat.counter) return false;
    if (now - member.lastHeartbeat.at > 2 * heartbeatMs(this.#deps.timings)) {
      member.steadySince = now;
    }
    if (counter > member.lastHeartbeat.counter) member.lastHeartbeat = { counter, at: now };

    // A heartbeat that names no session means that the sender has given its session up, unless it
    // hasn't learned of the session yet. A session's number is the version that opened it.
    const sessionNumber = member.session?.number ?? NO_SESSION;
    const hasSeenSession = stateVersion >= sessionNumber;
    const isNewlyEnded =
      hasSeenSession && session === NO_SESSION && sessionNumber > member.endedSession;
    if (isNewlyEnded) member.endedSession = sessionNumber;
    const needsDecision = isNewlyEnded || (wantsSession && !member.wantsSession);
    member.candidacy = { isVoterCandidate, isStable };
    member.wantsSession = wantsSession;
    return needsDecision;
  }

  /**
   * Returns the ack for a heartbeat, or null if we may not answer. Unless the sender's session is
   * already being ended, the ack commits us not to end that session for a while (R2).
   */
  acknowledge(
    member: ClusterMember,
    { session }: Heartbeat,
    { counter }: HeartbeatHeader,
    details: Pick<Ack, 'isDirect' | 'nextHeartbeatInMs' | 'knowsRequests'>,
    now: MonotonicMs,
  ): Ack | null {
    const { members, acceptor, replica } = this.#deps;
    const { id, incarnation, info } = member;
    // Ignore a process whose id another process has taken over (R6). Without acks, the replaced
    // process loses its lease, and stops renewing the leases of others.
    if (member.hasSession && !members.holdsId(member)) return null;
    const leaseAck = acceptor.acknowledge(
      { id, incarnation, featureLevel: info.meta.featureLevel },
      session,
      counter,
      now,
    );
    if (leaseAck === null) return null;

    // A restarted agent gets no session until its previous one has ended. Only the voters know how
    // long that will take, so the ack includes the time that we still have to wait (R13).
    const previousSession = member.hasSession ? null : openSessionOf(replica.clusterState, id);
    const waitLeftMs =
      previousSession === null
        ? acceptor.blanketWaitLeftMs(now)
        : acceptor.promiseLeftMs(previousSession, now);
    return { kind: 'ack', ...leaseAck, ...details, waitLeftMs, stateHash: replica.hash };
  }

  /** Acknowledges by way of other members, in case our direct packets don't get through. */
  ackViaRelays(
    member: ClusterMember,
    heartbeat: Heartbeat,
    header: HeartbeatHeader,
    step: Step,
  ): void {
    const ack = this.acknowledge(
      member,
      heartbeat,
      header,
      { isDirect: false, nextHeartbeatInMs: 0, knowsRequests: true },
      step.now,
    );
    if (ack !== null) this.#deps.router.sendViaRelays(member.id, ack, step);
  }
}
