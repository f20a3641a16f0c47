// Answers heartbeats (R3), and notes what they say about their process. vote/ decides what an answer supports, and heartbeats.ts is the sender's
// side.

import type { Address } from '../../base/pure/ids.ts';
import type { MonotonicMs } from '../../base/pure/monotonic.ts';
import { heartbeatMs, type Timings } from '../../base/pure/timings.ts';
import type { ClusterMember, ClusterMembers } from '../cluster/index.ts';
import type { Replica } from '../cluster-state/index.ts';
import { sessionOf } from '../cluster-state-types.ts';
import type { Ack, Envelope, Heartbeat } from '../message.ts';
import type { Routes } from '../routing/index.ts';
import type { Step } from '../step.ts';
import type { Vote, VoteCheck } from '../vote/index.ts';

/** From the header of a heartbeat: the counter, which is the time by the clock of the sender, and the version of its cluster state. */
export type Stamp = Pick<Envelope, 'counter' | 'stateVersion'>;

/** The parts of the core that this one uses. */
interface Dependencies {
  readonly members: ClusterMembers;
  readonly replica: Replica;
  readonly timings: Timings;
  readonly vote: Vote;
  readonly voteCheck: VoteCheck;
  readonly routes: Routes;
  /** R8: a heartbeat keeps lock requests valid. Returns false if this voter does not know exactly the requests with this hash. */
  readonly renewRequests: (member: ClusterMember, hash: number, now: MonotonicMs) => boolean;
}

export class HeartbeatResponder {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /**
   * Handles a heartbeat, received directly or forwarded. Returns whether it asks for a change of the sessions. `from`: where the packet came
   * from, or null if it was forwarded. That is the current address of the member, also if the others do not know it yet. `againMs`: when this agent sends its next one.
   */
  receiveHeartbeat(
    member: ClusterMember,
    heartbeat: Heartbeat,
    stamp: Stamp,
    from: Address | null,
    againMs: number,
    step: Step,
  ): boolean {
    const { members, voteCheck, routes, renewRequests } = this.#deps;
    if (members.holds(member)) voteCheck.remember(member, heartbeat.writeCount);
    const hasNews = this.recordHeartbeat(member, heartbeat, stamp, step.now);
    const knowsRequests = renewRequests(member, heartbeat.requestsHash, step.now);
    const ack = this.ack(
      member,
      heartbeat,
      stamp,
      { isDirect: from !== null, againMs, knowsRequests },
      step.now,
    );
    if (ack !== null) routes.toMember(member.id, ack, step, from ?? member.info.address);
    return hasNews;
  }

  /** Stores what a heartbeat says, unless a newer one has arrived. Returns whether it asks for a change of the sessions. */
  recordHeartbeat(
    member: ClusterMember,
    { mayGetVote, isStable, wantsSession, session }: Heartbeat,
    { counter, stateVersion }: Stamp,
    now: MonotonicMs,
  ): boolean {
    if (counter < member.heartbeat.counter) return false;
    if (now - member.heartbeat.at > 2 * heartbeatMs(this.#deps.timings)) member.steadySince = now;
    if (counter > member.heartbeat.counter) member.heartbeat = { counter, at: now };
    const { number = 0 } = member.session ?? {};
    const isOver = session === 0 && number <= stateVersion && number > member.endedSession;
    if (isOver) member.endedSession = number;
    const hasNews = isOver || (wantsSession && !member.wantsSession);
    member.candidacy = { mayGetVote, isStable };
    member.wantsSession = wantsSession;
    return hasNews;
  }

  /** Null if this agent has no vote, or may not answer. */
  ack(
    member: ClusterMember,
    { session }: Heartbeat,
    { counter }: Stamp,
    about: Pick<Ack, 'isDirect' | 'againMs' | 'knowsRequests'>,
    now: MonotonicMs,
  ): Ack | null {
    const { members, vote, replica } = this.#deps;
    const { id, incarnation, info } = member;
    // R6: another process has taken over the id of this member. Without answers, the member supports no leases, and its own expires.
    if (member.hasSession && !members.holds(member)) return null;
    const acknowledged = vote.acknowledge(
      { id, incarnation, featureLevel: info.meta.featureLevel },
      session,
      counter,
      now,
    );
    // R13: a process that waits for the previous session of its id cannot know how long that will take, so tell it.
    const last = member.hasSession ? null : sessionOf(replica.clusterState, id);
    const waitsMs = last === null ? vote.waitsMs(now) : vote.promisedForMs(last, now);
    return acknowledged === null
      ? null
      : { kind: 'ack', ...acknowledged, ...about, waitsMs, stateHash: replica.hash };
  }

  /** The acknowledgements of this voter may not arrive directly. */
  throughOthers(member: ClusterMember, heartbeat: Heartbeat, stamp: Stamp, step: Step): void {
    const ack = this.ack(
      member,
      heartbeat,
      stamp,
      { isDirect: false, againMs: 0, knowsRequests: true },
      step.now,
    );
    if (ack !== null) this.#deps.routes.aroundTo(member.id, ack, step);
  }
}
