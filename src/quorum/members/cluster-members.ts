// Tracks the processes in our own cluster: those with a *session* (the right to get a lease and
// hold locks), and those that are waiting for one. The *member list* (membership/) is wider: it
// also has gossip-only hosts and other clusters.
//
// T_fail (`failMs`) is the silence after which the voters may end a session. An operator's
// *failover delay* lengthens that wait and every lease. The *base lease* is a lease without the
// delay.
//
// One id can belong to two processes. Suppose voter A hangs and is restarted, or somebody boots a
// copy of its disk. If we listened to both, A would have two votes. So each id has one *holder*,
// and any other process with that id is a *duplicate*. A duplicate normally takes over once the
// holder has ended or has been silent for T_fail, or when the duplicate gets a session (R6 in
// RULES.md).

import { assert } from '../../base/pure/assert.ts';
import { type Incarnation, keyOf, sameIncarnation } from '../../base/pure/hash.ts';
import type { Address, NodeId } from '../../base/pure/ids.ts';
import { LONG_AGO, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Random } from '../../base/pure/random.ts';
import type { Timings } from '../../base/pure/timings.ts';
import { Member, type MemberList } from '../../membership/index.ts';
import {
  type ClusterState,
  type End,
  extraWaitMsOf,
  isVoter,
  type Session,
} from '../cluster-state-types.ts';
import type { LocalNode } from '../local-node.ts';
import { type Hello, LIMITS, type VoteCheckReply } from '../message.ts';
import type { Step } from '../step.ts';
import { ClusterMember } from './cluster-member.ts';

/** A member is overdue after it has been silent for this fraction of T_fail. */
const OVERDUE_FACTOR = 0.75;

const HOUR_MS = 3_600_000;
/** How long users still see a host after its session has ended, depending on how it ended. */
const SHOWN_AFTER_END_MS: Readonly<Record<Exclude<End, 'fenced'>, number>> = {
  silent: 24 * HOUR_MS,
  stopped: HOUR_MS,
  left: HOUR_MS,
};

export function hasSessionChanged(session: Session, previous: Session | undefined): boolean {
  return (
    previous?.number !== session.number ||
    previous.end !== session.end ||
    previous.meta.version !== session.meta.version
  );
}

export class ClusterMembers {
  readonly #self: LocalNode;
  readonly #list: MemberList;
  readonly #timings: Timings;
  readonly #startedAt: MonotonicMs;
  /** A member's silence is counted from this time at the earliest. */
  #listeningSince: MonotonicMs;
  /** The process that holds each id, including our own. */
  readonly #holderById = new Map<NodeId, ClusterMember>();
  /** The holders and the duplicates, keyed by *incarnation*, which identifies one process. */
  readonly #byIncarnation = new Map<string, ClusterMember>();
  /**
   * The processes that don't hold their id, and so have no vote. A displaced holder stays here
   * while its session is open.
   */
  readonly #duplicates = new Set<ClusterMember>();
  /** When we learned that each host's last session had ended. */
  readonly #endedAt = new Map<NodeId, MonotonicMs>();
  /** Hosts that we could already hear again when we learned that they had been declared failed. */
  readonly #backWhenDeclaredFailed = new Set<NodeId>();
  #ownMember: ClusterMember | null = null;
  /** The cache behind `others`. Adding or removing a member resets it to null. */
  #others: readonly ClusterMember[] | null = null;

  constructor(self: LocalNode, list: MemberList, timings: Timings, now: MonotonicMs) {
    this.#self = self;
    this.#list = list;
    this.#timings = timings;
    this.#startedAt = now;
    this.#listeningSince = now;
  }

  /** The member that stands for this agent. Null until we are in a cluster. */
  get ownMember(): ClusterMember | null {
    return this.#ownMember;
  }

  /** The holders of all ids but ours. Duplicates are left out, here and in `all` and `size`. */
  get others(): readonly ClusterMember[] {
    this.#others ??= [...this.#holderById.values()].filter((member) => member !== this.#ownMember);
    return this.#others;
  }

  get all(): readonly ClusterMember[] {
    return this.#ownMember === null ? this.others : [this.#ownMember, ...this.others];
  }

  /** The processes that are asking for a session, including duplicates. */
  get awaitingSession(): readonly ClusterMember[] {
    return [...this.all, ...this.#duplicates].filter(
      ({ wantsSession, hasSession }) => wantsSession && !hasSession,
    );
  }

  get size(): number {
    return this.#holderById.size;
  }

  get(id: NodeId): ClusterMember | undefined {
    return this.#holderById.get(id);
  }

  ofIncarnation(incarnation: Incarnation): ClusterMember | undefined {
    return this.#byIncarnation.get(keyOf(incarnation));
  }

  /** Counts every member's silence from now on, because we were paused (R2) or lost our lease. */
  restartSilenceTimers(now: MonotonicMs): void {
    this.#listeningSince = now;
  }

  /**
   * Whether a member has been silent for so long that it may have failed. The timeout is fixed,
   * because no decision of the quorum may depend on the failure detector's estimates.
   *
   * While we have a lease, we normally return false: our cluster state is current, and will show a
   * failure after T_fail. The timeout applies if we have no lease, or if a failover delay makes the
   * state show failures late (R13).
   */
  isOverdue(member: ClusterMember, now: MonotonicMs): boolean {
    const { id, clusterState, state, hasBaseLease } = this.#self;
    // Two non-voters only hear of each other by gossip, which is slow enough to look like silence.
    // So if neither we nor the member vote, we trust the cluster state even with a failover delay.
    const trustsClusterState =
      clusterState?.failoverDelay.longestMs === 0 ||
      (hasBaseLease && !isVoter(clusterState, id) && !isVoter(clusterState, member.id));
    if (member === this.#ownMember || (state.isQuorate && trustsClusterState)) return false;
    return (
      now - Math.max(member.knownAliveAt, this.#listeningSince) >=
      OVERDUE_FACTOR * this.#timings.failMs
    );
  }

  /** Whether the member has shown a sign of life since we started, resumed or lost our lease. */
  wasHeardSinceListening(member: ClusterMember): boolean {
    return member.knownAliveAt > this.#listeningSince;
  }

  /**
   * Returns how much longer a silent member may still have a lease because of the failover delay
   * (R13). Returns 0 if there is no delay, or nobody is silent.
   */
  silentLeaseLeftMs(now: MonotonicMs): number {
    const extraMs = extraWaitMsOf(this.#self.clusterState);
    if (extraMs === 0) return 0;
    // If we are cut off, we lose our base lease before any member counts as overdue, so `isOverdue`
    // would miss the silent members. Without a base lease, we therefore count a member as silent
    // after half a lease.
    const isSilent = (member: ClusterMember): boolean =>
      this.#self.hasBaseLease
        ? this.isOverdue(member, now)
        : now - member.knownAliveAt >= this.#timings.leaseMs / 2;
    const silent = [...this.others, ...this.#duplicates].filter(
      (member) => member.hasSession && isSilent(member),
    );
    const remainingMs = silent.map(
      ({ knownAliveAt }) =>
        Math.max(knownAliveAt, this.#startedAt) + this.#timings.failMs + extraMs - now,
    );
    return Math.ceil(Math.max(0, ...remainingMs));
  }

  /** Whether a member that is not overdue has this address. */
  isAliveAt(address: Address, now: MonotonicMs): boolean {
    return this.others.some(
      (member) => member.info.address === address && !this.isOverdue(member, now),
    );
  }

  holdsId(member: ClusterMember): boolean {
    return this.#holderById.get(member.id) === member;
  }

  sample(count: number, random: Random): ClusterMember[] {
    return random.sample(
      this.others.filter((member) => member.info.address !== this.#self.info.address),
      count,
    );
  }

  /** Returns the best address that we have for each id. Our own id and unknown ids are skipped. */
  addressesOf(ids: readonly NodeId[]): Address[] {
    const { id: ownId, clusterState } = this.#self;
    return ids
      .map((id) => {
        if (id === ownId) return null;
        const info =
          this.#holderById.get(id)?.info ??
          clusterState?.sessions.find((session) => session.id === id) ??
          // The first voters of a new cluster have no sessions yet.
          this.#list.all.findLast((member) => member.id === id)?.info;
        return info?.address ?? null;
      })
      .filter((address) => address !== null);
  }

  /** Adds ourselves, and every process that has an open session. */
  addInitialMembers(step: Step): void {
    const { id, incarnation, info, clusterState } = this.#self;
    this.#ownMember = new ClusterMember(id, incarnation, info, this.#list, step.now);
    this.#makeHolder(this.#ownMember);
    for (const session of clusterState?.sessions ?? []) {
      if (session.end !== null || session.id === id) continue;
      this.#applyOpenSession(session, LONG_AGO, step.now);
    }
  }

  /**
   * Records a process's introduction. A new process starts out as a duplicate, and
   * `receiveDirectPacket` then makes it the holder if its id is free.
   */
  receiveHello({ id, info, endedSession }: Hello, incarnation: Incarnation, step: Step): void {
    if (id === this.#self.id) return;
    let member = this.ofIncarnation(incarnation);
    if (member === undefined) {
      const isFull = this.#holderById.size + this.#duplicates.size >= LIMITS.membersMax;
      if (isFull) return step.drop('list-full');
      member = new ClusterMember(id, incarnation, info, this.#list, LONG_AGO);
      member.ackedHeartbeatSentAt = step.now;
      const session = this.#sessionOf(member);
      member.session = session;

      // If the cluster state shows this process's session as ended, a live process would know that
      // by now. A hello that doesn't report the end must therefore be stale.
      const isStale = session !== null && session.end !== null && endedSession < session.number;
      if (isStale) return step.drop('stale-hello');

      // The new process replaces any earlier duplicate of its id that has no session.
      for (const other of this.#duplicates) {
        if (other.id === id && !other.hasSession) this.#remove(other);
      }
      this.#indexByIncarnation(member);
      this.#duplicates.add(member);
    }
    if (info.meta.version > member.info.meta.version) member.info = info;
    member.endedSession = Math.max(member.endedSession, endedSession);
  }

  /**
   * Whether this duplicate may become the holder of its id. Having an open session isn't enough,
   * because a failover delay can keep the session open long after another process has begun to vote
   * under the same id (R13).
   */
  #mayTakeOverId(
    { id, endedSession, hasSession, hasLostVote }: ClusterMember,
    now: MonotonicMs,
  ): boolean {
    // Another process may have voted under this id. With its open session, the duplicate would vote
    // at once, without knowing what that process has promised.
    if (hasSession && hasLostVote) return false;
    const holder = this.#holderById.get(id);
    if (holder === undefined || holder.hasAnnouncedExit) return true;
    // After a restart of the whole cluster, we may know the holder only from our stored state. The
    // duplicate needn't wait if it reports that the holder's session is over.
    const hasEndedCleanly = endedSession >= (holder.session?.number ?? 0);
    if (hasEndedCleanly && !this.#wasAliveSinceStart(holder)) return true;
    return now - Math.max(holder.knownAliveAt, this.#startedAt) >= this.#timings.failMs;
  }

  /**
   * Keeps the duplicates of `member`, if it is a voter, from taking the vote back with an old
   * session (R6). Call this before telling `member` that its id is free, because `member` may then
   * start voting.
   */
  revokeVotesOfDuplicates(member: ClusterMember): void {
    if (!this.holdsId(member) || !isVoter(this.#self.clusterState, member.id)) return;
    for (const other of this.#duplicates) {
      if (other.id === member.id && other.hasSession) other.hasLostVote = true;
    }
  }

  /**
   * Returns our answer to a member that asks whether another process uses its id (R6).
   * `VoteCheckReply` explains the values.
   */
  useOfId(member: ClusterMember, now: MonotonicMs): VoteCheckReply['use'] {
    if (this.holdsId(member)) {
      return now - member.directSince >= this.#timings.failMs ? 'free' : 'new';
    }
    const holder = this.#holderById.get(member.id);
    if (holder === undefined || !this.#wasAliveSinceStart(holder)) return 'unclear';
    // We go by the holder's heartbeat counter, not `knownAliveAt`, because learning of the holder's
    // session doesn't prove that the holder still runs. A wrong `in-use` is costly: a restarted
    // voter would take itself for a copy, and give up its state directory for good.
    const heardAt = this.#list.get(holder.incarnation)?.sentAtByCounter ?? LONG_AGO;
    return now - heardAt < this.#timings.failMs ? 'in-use' : 'unclear';
  }

  /**
   * Whether the member was alive after this agent started. Having heard of it isn't enough, because
   * gossip also reports signs of life from before our start.
   */
  #wasAliveSinceStart({ knownAliveAt }: ClusterMember): boolean {
    return knownAliveAt >= this.#startedAt;
  }

  /** Makes the sender the holder of its id if it may take over, unless the packet is outdated. */
  receiveDirectPacket(member: ClusterMember, counter: number, now: MonotonicMs): void {
    if (this.holdsId(member) || counter < member.counter) return;
    if (this.#mayTakeOverId(member, now)) this.#makeHolder(member);
  }

  endedAt(id: NodeId): MonotonicMs | undefined {
    return this.#endedAt.get(id);
  }

  /** Whether users still see this session's host in `quorate members`. */
  isShownToUsers({ id, end }: Session, now: MonotonicMs): boolean {
    return (
      end === null ||
      end === 'fenced' ||
      now - (this.#endedAt.get(id) ?? this.#startedAt) < SHOWN_AFTER_END_MS[end]
    );
  }

  /** Adds, updates and removes members to match the sessions in a new cluster state. */
  applySessions(clusterState: ClusterState, before: ClusterState | null, step: Step): void {
    if (clusterState.sessions === before?.sessions) return;
    const previousById = new Map(before?.sessions.map((session) => [session.id, session]));
    for (const session of clusterState.sessions) {
      const previous = previousById.get(session.id);
      previousById.delete(session.id);
      if (previous !== undefined) {
        if (previous.name !== session.name) this.#unlistDeadProcesses(previous, step.now);
        if (!sameIncarnation(previous.incarnation, session.incarnation)) {
          this.#unlistIfNeverHeard(previous);
        }
      }
      if (hasSessionChanged(session, previous)) this.#applySession(session, step);
    }

    // The remaining sessions have dropped out of the cluster state, either because the host came
    // back with a new disk or because they ended long ago.
    for (const session of previousById.values()) {
      const { id } = session;
      this.#endedAt.delete(id);
      this.#backWhenDeclaredFailed.delete(id);
      this.#unlistDeadProcesses(session, step.now);
      this.#clearSessionsOf(id);
      const member = this.#holderById.get(id);
      if (member !== undefined && member !== this.#ownMember) this.#remove(member);
    }
  }

  /**
   * Removes a host's dead processes from the member list after its session was renamed or dropped.
   * Otherwise they would reappear as hosts without a session.
   */
  #unlistDeadProcesses({ id, name, incarnation }: Session, now: MonotonicMs): void {
    for (const listed of this.#list.named(name)) {
      const isDead = listed.id === id && !this.#list.isFresh(listed, now);
      if (isDead || sameIncarnation(listed.incarnation, incarnation)) this.#list.remove(listed);
    }
  }

  /**
   * Removes a replaced process from the member list, unless we have heard it since we started.
   *
   * After a restart, we assume that the processes in our stored cluster state are alive. Suppose
   * host A restarted and then failed while we were down. Its old process would still be on our
   * list, so users would see A as `alive` until our probes timed out.
   */
  #unlistIfNeverHeard({ incarnation }: Session): void {
    const listed = this.#list.get(incarnation);
    if (listed !== undefined && listed.sentAtByCounter < this.#startedAt) this.#list.remove(listed);
  }

  /** Updates the member for a session that has opened, ended or otherwise changed. */
  #applySession(session: Session, step: Step): void {
    const { id, end } = session;
    if (end !== null) this.#endedAt.set(id, step.now);
    this.#clearSessionsOf(id);

    const member = this.ofIncarnation(session.incarnation);
    // Only a recent direct packet shows that the process is running again. A gossiped counter can
    // look seconds younger than it is.
    const listed = this.#list.get(session.incarnation);
    const isBack =
      member !== undefined &&
      listed !== undefined &&
      step.now - Math.min(listed.sentAtByCounter, listed.directAt) < this.#timings.leaseMs;
    if (end === 'silent' && isBack) this.#backWhenDeclaredFailed.add(id);
    else this.#backWhenDeclaredFailed.delete(id);

    if (end === null && id !== this.#self.id) {
      return this.#applyOpenSession(session, step.now, step.now);
    }
    if (member === undefined) return;
    member.session = session;
    member.info = session;
    // A host that was fenced is still running, and will ask for its next session.
    const isGone = end === 'stopped' || end === 'left' || (end === 'silent' && !isBack);
    if (isGone && member !== this.#ownMember) this.#remove(member);
  }

  /**
   * Takes the session away from every process with this id. An id has one session at a time, so if
   * the cluster state shows another one or none, the earlier one is over, even if we have skipped
   * the version that ended it (R15).
   */
  #clearSessionsOf(id: NodeId): void {
    for (const member of [this.#holderById.get(id), ...this.#duplicates]) {
      if (member?.id === id) member.session = null;
    }
  }

  wasBackWhenDeclaredFailed({ id }: Session): boolean {
    return this.#backWhenDeclaredFailed.has(id);
  }

  /** Makes the process with this open session the holder of its id, and adds it if it is new. */
  #applyOpenSession(session: Session, openedAt: MonotonicMs, now: MonotonicMs): void {
    const { id, incarnation, name, address, meta } = session;
    this.#list.add(
      new Member(id, incarnation, { name, address, meta }, this.#self.clusterHash, now),
    );
    const member =
      this.ofIncarnation(incarnation) ??
      new ClusterMember(id, incarnation, session, this.#list, openedAt);
    member.session = session;
    member.info = session;
    this.#indexByIncarnation(member);
    if (!this.holdsId(member)) this.#makeHolder(member);
  }

  /**
   * Removes the processes that have no session, and have shown no sign of life for twice T_fail.
   */
  removeStale(now: MonotonicMs): void {
    for (const member of [...this.others, ...this.#duplicates]) {
      if (!member.hasSession && now - member.knownAliveAt > 2 * this.#timings.failMs) {
        this.#remove(member);
      }
    }
  }

  checkInvariants(): void {
    assert(this.#holderById.size <= LIMITS.membersMax, 'the list is bounded');
    for (const [id, member] of this.#holderById) {
      assert(member.id === id, 'a member is under its own id');
    }
    assert(
      this.#byIncarnation.size <= this.#holderById.size + this.#duplicates.size,
      'each process has one incarnation',
    );
    const openIncarnations = new Set(
      this.#self.clusterState?.sessions
        .filter(({ end }) => end === null)
        .map(({ incarnation }) => keyOf(incarnation)),
    );
    for (const [key, member] of this.#byIncarnation) {
      assert(
        !member.hasSession || openIncarnations.has(key),
        'a member only has a session that is open in the cluster state',
      );
    }
  }

  #sessionOf({ id, incarnation }: ClusterMember): Session | null {
    const session = this.#self.clusterState?.sessions.find((candidate) => candidate.id === id);
    if (session === undefined) return null;
    return sameIncarnation(session.incarnation, incarnation) ? session : null;
  }

  #makeHolder(member: ClusterMember): void {
    const previousHolder = this.#holderById.get(member.id);
    this.#duplicates.delete(member);
    // As long as the displaced process has an open session, it may be alive.
    if (previousHolder?.hasSession) this.#duplicates.add(previousHolder);
    else if (previousHolder !== undefined) this.#remove(previousHolder);
    this.#holderById.set(member.id, member);
    this.#indexByIncarnation(member);
    this.#others = null;
  }

  #indexByIncarnation(member: ClusterMember): void {
    this.#byIncarnation.set(keyOf(member.incarnation), member);
  }

  #remove(member: ClusterMember): void {
    this.#byIncarnation.delete(keyOf(member.incarnation));
    this.#duplicates.delete(member);
    if (this.holdsId(member)) this.#holderById.delete(member.id);
    this.#others = null;
  }

  /** Emits the event for our own stop or leave. We exit before the cluster state shows it. */
  emitOwnEnd(how: 'stopped' | 'left', step: Step): void {
    const { id, info, sessionNumber } = this.#self;
    const { name, address } = info;
    step.emit({
      type: `member-${how}`,
      member: name,
      id,
      sessionNumber,
      address,
      reason: 'this agent',
    });
  }
}
