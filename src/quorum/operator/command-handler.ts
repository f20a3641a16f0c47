// Carries out each `Command` (input.ts) that reaches the quorum layer, and answers it exactly once.
//
// Suppose an operator stops a service, is told "done" as soon as the request is sent, and starts
// working on its disk. If the request was lost, the service is still running. So for a change to
// the cluster state, "done" means that a decided version shows the change (I12 in RULES.md). When
// we can't tell, we answer `not-confirmed`: the change may still happen.
//
// Each command comes with a *ticket*, a number that its answer repeats. A handler returns the
// answer, or null if the answer comes later. The command then waits in `#pending`, except for
// `leave`, `stop` and `recover`, which lifecycle/ answers.

import { assertNever } from '../../base/pure/assert.ts';
import type { Address, NodeId } from '../../base/pure/ids.ts';
import { asMonotonic, type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import { changeTimeoutMs, isLongerProfile, type Timings } from '../../base/pure/timings.ts';
import type { Membership, ValueChanges } from '../../membership/index.ts';
import { withEntry } from '../cluster-state/index.ts';
import {
  type ClusterState,
  type EntryChange,
  entryOf,
  isVoter,
  LEADER_LOCK,
  NAMESPACES,
  nameOf,
  openSessionOf,
  type Session,
  type Voter,
} from '../cluster-state-types.ts';
import { isSettled } from '../consensus/index.ts';
import type { CommandResult, RefusedCommandCode } from '../effect.ts';
import type { Command } from '../input.ts';
import {
  type ClusterComponents,
  type Lifecycle,
  wouldLeavingChangeVoters,
} from '../lifecycle/index.ts';
import type { LocalNode } from '../local-node.ts';
import { type ChangeRequest, LIMITS } from '../message.ts';
import type { Step } from '../step.ts';
import { failoverDelayOf } from './failover-delay-view.ts';
import { DISK_TROUBLE } from './member-views.ts';

type LockCommand = Extract<Command, { readonly kind: 'request-lock' | 'release-lock' | 'yield' }>;

type ChangeCommand = Extract<
  Command,
  { readonly kind: 'use-key' | 'profile' | 'failover-delay' | 'entry' }
>;

type EntryCommand = Extract<Command, { readonly kind: 'entry' }>;

/** The commands that a gossip-only agent accepts. */
const GOSSIP_ONLY_COMMANDS: ReadonlySet<Command['kind']> = new Set([
  'leave',
  'forget',
  'stop',
  'set-values',
  'set-load',
  'set-address',
]);

const DONE: CommandResult = { kind: 'done' };
const NO_CLUSTER = refused('not-quorate', 'this agent is not in a cluster yet');

const NO_MAJORITY = refused(
  'not-quorate',
  'no majority of the voters answers this agent, and only a majority can change this',
);
const OVERRULED = refused('conflict', 'another operator has changed this at the same time');
const UNCONFIRMED = refused(
  'not-confirmed',
  'no majority of the voters has confirmed this, but it may still happen',
);

interface PendingCommand {
  readonly ticket: number;
  /** Returns null until the command can be answered. */
  readonly result: (now: MonotonicMs) => CommandResult | null;
  /** When the command times out. */
  readonly until: MonotonicMs;
  readonly timeoutResult: CommandResult;
}

type StepTime = Pick<Step, 'now' | 'bootMs'>;

export class CommandHandler {
  readonly #self: LocalNode;
  readonly #lifecycle: Lifecycle;
  readonly #membership: Membership;
  #pending: PendingCommand[] = [];

  constructor(self: LocalNode, lifecycle: Lifecycle, membership: Membership) {
    this.#self = self;
    this.#lifecycle = lifecycle;
    this.#membership = membership;
  }

  /** Starts a command, and answers it now unless it has to wait. */
  execute(ticket: number, command: Command, timings: Timings, step: Step): void {
    const result = this.#dispatch(ticket, command, timings, step);
    if (result !== null) step.completeCommand(ticket, result);
  }

  /**
   * Returns whether this agent could leave now: neither the failover delay nor the lifecycle's own
   * checks (R7) would refuse a `leave`.
   */
  mayLeave(time: StepTime): boolean {
    return this.#failoverDelayLeaveRefusal(time) === null && this.#lifecycle.mayLeave(time.now);
  }

  /** Returns a refusal if our leave would change the voters, and the failover delay blocks that. */
  #failoverDelayLeaveRefusal(time: StepTime): CommandResult | null {
    const components = this.#self.isMember ? this.#lifecycle.components : null;
    if (components === null || !wouldLeavingChangeVoters(this.#self, components)) return null;
    return failoverDelayRefusal(components, time);
  }

  get nextAt(): MonotonicMs {
    return asMonotonic(Math.min(...this.#pending.map(({ until }) => until), NEVER));
  }

  /** Answers the commands that have finished or timed out. It runs at the end of each step. */
  answerPending(step: Step): void {
    if (this.#pending.length === 0) return;
    this.#pending = this.#pending.filter(({ ticket, result, until, timeoutResult }) => {
      const answer = result(step.now) ?? (step.now >= until ? timeoutResult : null);
      if (answer !== null) step.completeCommand(ticket, answer);
      return answer === null;
    });
  }

  /**
   * Asks the voters for a change, and answers once the cluster state shows either that change or a
   * conflicting one. If we lose our lease or time out first, the answer is `not-confirmed`.
   */
  #requestChange(
    ticket: number,
    request: ChangeRequest,
    { paxos, replica, timings }: ClusterComponents,
    { now }: Step,
  ): null {
    paxos.request(request, now);
    const result = (): CommandResult | null => {
      const { clusterState } = replica;
      if (clusterState !== null && isSettled(request, clusterState)) {
        return isOverruled(request, clusterState) ? OVERRULED : DONE;
      }
      return this.#self.state.isQuorate ? null : UNCONFIRMED;
    };
    return this.#answerLater(ticket, result, now + changeTimeoutMs(timings), UNCONFIRMED);
  }

  /** Queues a command until `result` returns an answer, or until it times out. */
  #answerLater(
    ticket: number,
    result: PendingCommand['result'],
    until: number,
    timeoutResult: CommandResult,
  ): null {
    this.#pending.push({ ticket, result, until: asMonotonic(until), timeoutResult });
    return null;
  }

  /** Refuses a command that this agent can't take now, or else passes it to its handler. */
  #dispatch(ticket: number, command: Command, timings: Timings, step: Step): CommandResult | null {
    const { state, isDeparting, isMember, canChangeClusterState } = this.#self;
    const components = isMember ? this.#lifecycle.components : null;
    // A leave can get stuck, so we still accept `stop` and `forget`, which can end it.
    const mayUnblockLeave =
      (command.kind === 'stop' || command.kind === 'forget') && state.leavingSince !== null;
    // Releases stay allowed, so that another host can take over before we have exited.
    const isAllowed = !isDeparting || mayUnblockLeave || command.kind === 'release-lock';
    if (!isAllowed || state.is('exiting')) return refused('leaving', 'this agent is leaving');
    const { info } = this.#self;
    if (info.meta.isGossipOnly && !GOSSIP_ONLY_COMMANDS.has(command.kind)) {
      return gossipOnlyRefusal(info.name);
    }

    // Without a majority, we refuse commands that change a setting or an *entry*: a named value in
    // the cluster state, such as the mark on a drained host. Such a change could only take effect
    // later, when it may no longer be wanted.
    const mayChange = components !== null && canChangeClusterState;
    switch (command.kind) {
      case 'leave':
        return (
          this.#failoverDelayLeaveRefusal(step) ?? this.#lifecycle.leave(ticket, timings, step)
        );
      case 'stop':
        this.#lifecycle.stop(ticket, timings, step);
        return null;
      case 'recover':
        return this.#lifecycle.recover(ticket, command.lost, step);
      case 'use-key':
      case 'profile':
      case 'failover-delay':
      case 'entry':
        return mayChange
          ? this.#handleChangeCommand(ticket, command, components, step)
          : NO_MAJORITY;
      case 'request-lock':
      case 'release-lock':
      case 'yield':
        return this.#handleLockCommand(ticket, command, components, step);
      case 'set-values':
        return this.#setValues(command.changes, step);
      case 'set-load':
        this.#self.load = Math.min(Math.max(Math.round(command.load) || 0, 0), LIMITS.loadMax);
        return DONE;
      case 'set-address':
        return this.#changeAddress(command.address);
      case 'set-keys':
        this.#self.keyIds = command.keyIds;
        return DONE;
      case 'set-disk-trouble':
        return this.#setValues({ [DISK_TROUBLE]: command.hasTrouble ? 'true' : null }, step);
      case 'forget':
        return this.#forget(ticket, command.name, components, step);
      case 'voters':
        if (components === null) return NO_CLUSTER;
        return (
          failoverDelayRefusal(components, step) ??
          this.#changeVoters(ticket, command, components, step)
        );
      default:
        return assertNever(command);
    }
  }

  #handleChangeCommand(
    ticket: number,
    command: ChangeCommand,
    components: ClusterComponents,
    step: Step,
  ): CommandResult | null {
    const { timings } = components;
    switch (command.kind) {
      case 'use-key':
        return this.#requestChange(ticket, command, components, step);
      case 'profile':
        if (isLongerProfile(timings.profile, command.profile)) {
          return shorterProfileRefusal(timings);
        }
        return this.#requestChange(ticket, command, components, step);
      case 'failover-delay':
        return this.#setFailoverDelay(ticket, command, components, step);
      case 'entry':
        return this.#changeEntry(ticket, command, components, step);
    }
  }

  /** Requests, releases or moves a lock (R8). */
  #handleLockCommand(
    ticket: number,
    command: LockCommand,
    components: ClusterComponents | null,
    step: Step,
  ): CommandResult | null {
    const { now } = step;
    if (components === null) return NO_CLUSTER;
    const { locks } = components;
    switch (command.kind) {
      case 'request-lock': {
        const { lock, slots } = command;
        const heldSlots = locks.conflictingSlotCount(lock, slots);
        if (heldSlots !== null) {
          return refused(
            'lock-slots-differ',
            `the lock ${lock} is held with ${heldSlots} ${heldSlots === 1 ? 'slot' : 'slots'}, not ${slots}`,
          );
        }
        locks.request(command, now);
        return DONE;
      }
      case 'release-lock':
        locks.release(command.number, command.goesLast, now);
        return DONE;
      case 'yield':
        return this.#moveLock(ticket, command, components, now);
    }
  }

  /**
   * Asks a lock's holder to hand it over, preferably to the host `to`. We answer once the holder
   * has agreed, which may be before the lock has moved.
   */
  #moveLock(
    ticket: number,
    { lock, to }: Extract<Command, { readonly kind: 'yield' }>,
    { locks, lockRequests, replica, timings }: ClusterComponents,
    now: MonotonicMs,
  ): CommandResult | null {
    const { clusterState } = replica;
    const next = to === null ? null : (sessionNamed(clusterState, to)?.id ?? null);
    if (to !== null && entryOf(clusterState, 'drained', to) !== null) {
      return refused('drained', `${to} is drained, so it gets no locks`);
    }
    if (to !== null && next === null) return noSuchMemberRefusal(to);

    // Only voters know who is waiting, so a non-voter accepts any member as the successor. If that
    // member turns out not to be waiting, another host gets the lock.
    const isWaiting = lockRequests
      .waiting(clusterState, now)
      .some((request) => request.lock === lock && request.id === next);
    if (to !== null && replica.isVoter && !isWaiting) {
      return refused('not-waiting', `${to} is not waiting for the lock ${lock}`);
    }

    // If the lock has several holders, we ask the one that has held it the longest.
    const [oldest] = (clusterState?.assignments ?? [])
      .filter((assignment) => assignment.lock === lock)
      .sort((a, b) => a.token - b.token);
    if (oldest === undefined) return refused('not-held', `nobody holds the lock ${lock}`);
    const { id, slot, token } = oldest;
    if (id === this.#self.id) {
      // If `yield` returns false, we are already releasing the lock (R8), so we're done either way.
      locks.yield({ kind: 'yield', isAnswer: false, lock, slot, token, next });
      return DONE;
    }

    const hasHolderAgreed = locks.requestYield(oldest, next, now);
    const unreachable = refused(
      'unreachable',
      `${nameOf(clusterState, id)} did not answer and still has the lock ${lock}: ` +
        'if it has failed, another host gets the lock when its session has ended',
    );
    const result = (): CommandResult | null => (hasHolderAgreed() ? DONE : null);
    return this.#answerLater(ticket, result, now + timings.leaseMs, unreachable);
  }

  /**
   * Writes or removes an *entry*: a small named value in the cluster state, such as the mark on a
   * drained host (R9). We ask even if the entry seems to have this value already, because our copy
   * may be stale.
   */
  #changeEntry(
    ticket: number,
    { entry, seenVersion }: EntryCommand,
    components: ClusterComponents,
    step: Step,
  ): CommandResult | null {
    const { clusterState, version } = components.replica;
    const { namespace, name, value } = entry;
    if (namespace === 'stopped' && name === LEADER_LOCK) {
      return refused(
        'invalid',
        `the lock ${name} cannot be stopped: the cluster would have no leader`,
      );
    }
    const current = entryOf(clusterState, namespace, name);
    if (
      namespace === 'drained' &&
      current === null &&
      sessionNamed(clusterState, name) === undefined
    ) {
      return noSuchMemberRefusal(name);
    }

    // Repeating a stop or drain doesn't change who ordered it, or when.
    const original = isStopOrDrain(entry) && current?.value === value ? current : entry;
    const { by, sinceS = this.#self.unixTimeS(step.now) } = original;
    const change = { token: 0, untilS: 0, ...entry, by, sinceS };
    if (withEntry(clusterState?.entries ?? [], change, version) === null) {
      return refused(
        'invalid',
        `a cluster can have at most ${NAMESPACES[namespace].countMax} ${NAMESPACES[namespace].of}`,
      );
    }

    if (seenVersion === undefined && isStopOrDrain(entry)) {
      return this.#writeStopOrDrain(ticket, change, components, step.now);
    }
    return this.#requestChange(
      ticket,
      { kind: 'entry', entry: change, seenVersion: seenVersion ?? version },
      components,
      step,
    );
  }

  /**
   * Sets or removes the entry that marks a lock as stopped or a host as drained, whatever the entry
   * held before (R9).
   *
   * Our cluster state may be stale. Suppose we're at version 10, and `web` was stopped in 11 and
   * started again in 12. If we asked to stop it now, we would mistake version 11 for our own
   * success while `web` is running. So before we ask, we get a majority's newest version, and catch
   * up to it. Any later version was decided during this command, so we can safely answer from it.
   */
  #writeStopOrDrain(
    ticket: number,
    entry: EntryChange,
    { heartbeats, members, replica, paxos, timings }: ClusterComponents,
    now: MonotonicMs,
  ): null {
    const isLeaseConfirmed = heartbeats.requestLeaseConfirmation(now);
    let request: Extract<ChangeRequest, { readonly kind: 'entry' }> | null = null;
    let newestVoterVersion: number | null = null;

    const result = (checkedAt: MonotonicMs): CommandResult | null => {
      const { clusterState } = replica;
      if (clusterState === null) return UNCONFIRMED;
      if (request !== null && isSettled(request, clusterState)) {
        if (!isOverruled(request, clusterState)) return DONE;
        if (entryOf(clusterState, entry.namespace, entry.name) !== null) return OVERRULED;
        // The entry doesn't exist, so there is no rival value to report, and we retry. A request to
        // create an entry fails whenever any entry is removed in the meantime, even an unrelated
        // one (see `lastRemovalVersion`).
        request = null;
      }
      if (isLeaseConfirmed()) {
        const versions = replica.voterIds.map((id) => members.get(id)?.stateVersion ?? 0);
        newestVoterVersion ??= Math.max(0, ...versions);
      }
      if (
        request === null &&
        newestVoterVersion !== null &&
        clusterState.version >= newestVoterVersion
      ) {
        request = { kind: 'entry', entry, seenVersion: clusterState.version };
        paxos.request(request, checkedAt);
      }
      return this.#self.state.isQuorate ? null : UNCONFIRMED;
    };
    return this.#answerLater(ticket, result, now + changeTimeoutMs(timings), UNCONFIRMED);
  }

  /** Sets the failover delay, permanently or for `forMs` (R13). */
  #setFailoverDelay(
    ticket: number,
    { ms, forMs }: Extract<Command, { readonly kind: 'failover-delay' }>,
    components: ClusterComponents,
    step: Step,
  ): null {
    const { clusterState, version: seenVersion } = components.replica;
    const expiry =
      forMs === null
        ? { untilS: 0, revertToMs: ms }
        : {
            untilS: this.#self.unixTimeS(asMonotonic(step.now + forMs)),
            revertToMs: clusterState?.failoverDelay.revertToMs ?? 0,
          };
    return this.#requestChange(
      ticket,
      { kind: 'failover-delay', ms, ...expiry, seenVersion },
      components,
      step,
    );
  }

  /** Changes the values that this agent gossips, such as its tags. */
  #setValues(changes: ValueChanges, step: Step): CommandResult {
    const problem = this.#self.setValues(changes, step.now);
    return problem === null ? DONE : refused('invalid', problem);
  }

  /**
   * Changes our advertised address. The cluster state shows the new address only after the voters
   * have heard of it.
   */
  #changeAddress(address: Address): CommandResult {
    this.#self.changeAddress(address);
    // We update our own member record too, because a lone voter has to propose the change itself.
    const ownMember = this.#lifecycle.components?.members.ownMember;
    if (ownMember) ownMember.info = this.#self.info;
    return DONE;
  }

  /**
   * Adds or removes a voter (R7). This may take a while, because changes of the voters have to be a
   * minimum time apart.
   */
  #changeVoters(
    ticket: number,
    command: Extract<Command, { readonly kind: 'voters' }>,
    components: ClusterComponents,
    step: Step,
  ): CommandResult | null {
    const { members, replica } = components;
    const name = command.add ?? command.remove ?? '';
    const { clusterState } = replica;

    if (clusterState === null || !this.#self.canChangeClusterState) return NO_MAJORITY;
    const id = idNamed(clusterState, name);
    if (id === undefined) return noSuchMemberRefusal(name);
    const hasVote = isVoter(clusterState, id);

    if (command.add !== undefined) {
      if (hasVote) return refused('invalid', `${name} is already a voter`);
      const member = members.get(id);
      if (openSessionOf(clusterState, id) === null || member === undefined) {
        return refused('invalid', `${name} is not alive`);
      }
      if (!member.info.meta.hasVoterRole) {
        return refused(
          'invalid',
          `${name} cannot vote: it was started with --role member, or without its own state directory`,
        );
      }
      if (clusterState.voters.length >= clusterState.maxVoters) {
        return refused(
          'voters-full',
          `this cluster already has ${clusterState.maxVoters} voters, its maximum`,
        );
      }
      return this.#requestChange(ticket, { kind: 'add-voter', id }, components, step);
    }

    if (!hasVote) return refused('invalid', `${name} is not a voter`);
    if (clusterState.voters.length === 1) {
      return refused('would-lose-quorum', `${name} is the only voter`);
    }
    return this.#requestChange(ticket, { kind: 'remove-voter', id }, components, step);
  }

  /**
   * Removes a host that is gone. A host that has changed its role can appear twice: as a
   * gossip-only member, and in the cluster state. So we look in both places.
   */
  #forget(
    ticket: number,
    name: string,
    components: ClusterComponents | null,
    step: Step,
  ): CommandResult | null {
    const { info } = this.#self;
    const listed = this.#membership.list.named(name);
    const gossipOnlyMembers = listed.filter((member) => member.info.meta.isGossipOnly);
    // Gossip-only members aren't in the cluster state, so removing one takes no majority.
    for (const member of gossipOnlyMembers) {
      if (!member.isLive) this.#membership.dismiss(member, step);
    }

    const isInCluster = idNamed(components?.replica.clusterState ?? null, name) !== undefined;
    if (!isInCluster) {
      if (name === info.name) return forgetSelfRefusal(name);
      if (gossipOnlyMembers.length > 0) {
        return listed.some(({ isLive }) => isLive) ? memberAliveRefusal(name) : DONE;
      }
    }
    if (components !== null) return this.#forgetInCluster(ticket, name, components, step);
    if (!info.meta.isGossipOnly) return NO_CLUSTER;
    return listed.length === 0 ? noSuchMemberRefusal(name) : gossipOnlyRefusal(info.name);
  }

  /** Removes a host that has failed or stopped from the cluster state, along with its vote. */
  #forgetInCluster(
    ticket: number,
    name: string,
    components: ClusterComponents,
    step: Step,
  ): CommandResult | null {
    const { members, replica, paxos } = components;
    const { clusterState, version } = replica;
    const session = sessionNamed(clusterState, name);
    const id = idNamed(clusterState, name);

    if (id === undefined) return noSuchMemberRefusal(name);
    if (id === this.#self.id) return forgetSelfRefusal(name);
    const member = members.get(id);
    const isRunning =
      session?.end === null &&
      member?.wasEverAlive === true &&
      !members.isOverdue(member, step.now);
    if (isRunning) return memberAliveRefusal(name);
    const { canChangeClusterState } = this.#self;
    if (canChangeClusterState) {
      const refusal = failoverDelayRefusal(components, step, { id, name });
      if (refusal !== null) return refusal;
    }

    // A host that is gone for good needn't stay drained, but we keep the mark if its session is
    // still open. Keep this below the refusals, because a refused command must change nothing
    // (I12).
    const drained = entryOf(clusterState, 'drained', name);
    if (drained !== null && session?.end !== null) {
      paxos.request(
        { kind: 'entry', entry: { ...drained, value: null }, seenVersion: version },
        step.now,
      );
    }

    if (canChangeClusterState) {
      // Gossip-only members never see the cluster state, so we also tell them through gossip.
      if (session?.end === 'silent') {
        const listed = this.#membership.list.get(session.incarnation);
        // The host's announcement of its exit may have arrived after the voters declared it silent.
        // `dismiss` would overwrite that announcement, so we only call it if there is none.
        const isSuspect = listed?.isLive === false && listed.departed === null;
        if (isSuspect) this.#membership.dismiss(listed, step);
      }
      return this.#requestChange(ticket, { kind: 'forget', id }, components, step);
    }
    // The voters will still decide this if a majority returns before the request expires.
    paxos.request({ kind: 'forget', id }, step.now);
    return UNCONFIRMED;
  }
}

/**
 * Returns whether a conflicting change has won over this request (R9). The result only means
 * something once `isSettled` is true for the request.
 */
function isOverruled(request: ChangeRequest, clusterState: ClusterState): boolean {
  if (request.kind === 'failover-delay') {
    return (
      clusterState.failoverDelay.ms !== request.ms ||
      clusterState.failoverDelay.untilS !== request.untilS
    );
  }
  if (request.kind === 'profile') return clusterState.profile !== request.profile;
  if (request.kind !== 'entry') return false;
  const { namespace, name, value } = request.entry;
  return (entryOf(clusterState, namespace, name)?.value ?? null) !== value;
}

function isStopOrDrain({ namespace }: Pick<EntryChange, 'namespace'>): boolean {
  return namespace === 'stopped' || namespace === 'drained';
}

/**
 * Returns a refusal if the failover delay would hold up a request for so long that the request
 * would time out (R13). The request is to remove `hostToForget` if given, or else to change the
 * voters.
 */
function failoverDelayRefusal(
  components: ClusterComponents,
  { now, bootMs }: StepTime,
  hostToForget?: Voter,
): CommandResult | null {
  const { reconfigDelayLeftMs = 0, silent = [] } = failoverDelayOf(components, now, bootMs) ?? {};
  const changesVoters =
    hostToForget === undefined || isVoter(components.replica.clusterState, hostToForget.id);
  const waitLeftMs = Math.max(
    changesVoters ? reconfigDelayLeftMs : 0,
    silent.find(({ name }) => name === hostToForget?.name)?.endsInMs ?? 0,
  );
  if (waitLeftMs < changeTimeoutMs(components.timings)) return null;
  const what =
    hostToForget === undefined
      ? 'its voters can only change'
      : `${hostToForget.name} can only be removed`;
  return refused(
    'failover-delay',
    `because of the failover delay of this cluster, ${what} in ${Math.ceil(waitLeftMs / 1000)} s`,
  );
}

function sessionNamed(clusterState: ClusterState | null, name: string): Session | undefined {
  return clusterState?.sessions.find((session) => session.name === name);
}

/**
 * Returns the id of the host with this name. We also search the voters, because a voter may be
 * missing from `sessions`.
 */
function idNamed(clusterState: ClusterState | null, name: string): NodeId | undefined {
  const voter = clusterState?.voters.find((candidate) => candidate.name === name);
  return (sessionNamed(clusterState, name) ?? voter)?.id;
}

function shorterProfileRefusal({ profile, leaseMs }: Timings): CommandResult {
  return refused(
    'shorter-profile',
    `the profile is ${profile}, and can't get shorter: a host that missed the change would keep ` +
      `its lease for ${leaseMs / 1000} s, and run its work beside the host that replaces it`,
  );
}

function gossipOnlyRefusal(name: string): CommandResult {
  return refused(
    'gossip-only',
    `${name} only gossips, so it takes no part in the cluster's decisions`,
  );
}

function forgetSelfRefusal(name: string): CommandResult {
  return refused('is-self', `${name} is this agent: use quorate leave`);
}

function memberAliveRefusal(name: string): CommandResult {
  return refused(
    'member-alive',
    `${name} is alive, and only a host that failed or stopped can be removed from here`,
  );
}

function noSuchMemberRefusal(name: string): CommandResult {
  return refused('no-such-member', `no member is named ${name}`);
}

function refused(code: RefusedCommandCode, message: string): CommandResult {
  return { kind: 'refused', code, message };
}
