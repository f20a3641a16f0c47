// The steps of a leave or a stop (R7): stop all commands, release all locks, give up the vote (only for a leave), and tell the others.
// This file decides how long each step waits; lifecycle.ts executes them.

import type { NodeId } from '../../base/pure/ids.ts';
import { at, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Timings } from '../../base/pure/timings.ts';
import type { Departure } from '../agent-state.ts';
import { type ClusterState, isVoter, majorityOf, type Session } from '../cluster-state-types.ts';
import type { CommandResult } from '../effect.ts';
import type { LocalNode } from '../local-node.ts';
import type { Step } from '../step.ts';
import type { ClusterComponents } from './components.ts';

/** The timeout of a leave, in T_fail. A change of the voters may have to wait for several others. */
const LEAVE_TIMEOUT_FACTOR = 10;

export function departure(
  kind: Departure['kind'],
  ticket: number | null,
  timings: Timings,
  now: MonotonicMs,
): Departure {
  const message = kind === 'left' ? 'left the cluster' : 'stopped';
  return {
    kind,
    ticket,
    exit: kind,
    message,
    phase: 'commands',
    since: now,
    hadVote: false,
    until: at(now + timings.stopMs + LEAVE_TIMEOUT_FACTOR * timings.failMs),
  };
}

/** SIGTERM during a leave: the agent stops immediately, and the leave command fails. */
export function replaceByStop(leave: Departure, stop: Departure, step: Step): Departure {
  const message =
    'this agent was stopped before it could give its vote back: it has not left, and the cluster still counts its vote';
  if (leave.ticket !== null)
    step.answer(leave.ticket, { kind: 'refused', code: 'leaving', message });
  return { ...stop, phase: leave.phase };
}

/** Returns why a voter may not leave now: there is no majority that could remove its vote, or the remaining voters would have none. */
export function leaveRefusal(
  self: LocalNode,
  { members, replica }: ClusterComponents,
  now: MonotonicMs,
): CommandResult | null {
  const { clusterState } = replica;
  if (clusterState === null || !replica.isVoter) return null;
  const rest = clusterState.voters.filter(({ id }) => id !== self.id);
  if (rest.length === 0) {
    const mayFollow =
      clusterState.maxVoters > 1 &&
      members.others.some(
        ({ info, candidacy }) => info.meta.canVote && candidacy?.mayGetVote !== false,
      );
    const away = absentHost(clusterState);
    if (mayFollow || (members.others.length === 0 && away === undefined)) return null;
    if (members.others.length === 0) {
      return wouldLoseQuorum(
        `this agent is the only voter, and ${away?.name} would come back to a cluster without voters: remove that host first (quorate leave NAME), or stop this agent without leaving`,
      );
    }
    return wouldLoseQuorum(
      'this agent is the only voter, and no other member can vote: without it, no leader and no lock could be chosen',
    );
  }
  if (!self.canChangeClusterState) {
    const message =
      'this agent is not quorate, so no majority can remove its vote now: leave when it is quorate again, or stop the agent, which keeps its vote';
    return { kind: 'refused', code: 'not-quorate', message };
  }
  const living = rest
    .flatMap(({ id }) => members.get(id) ?? [])
    .filter((member) => !members.isOverdue(member, now)).length;
  const needed = majorityOf(rest.length);
  if (living >= needed) return null;
  return wouldLoseQuorum(
    `only ${living} of the ${rest.length} voters that would remain are alive, and ${needed} are needed`,
  );
}

/** Returns true when the agent may tell the others and exit. */
export function prepareExit(
  of: Departure,
  self: LocalNode,
  components: ClusterComponents,
  step: Step,
): boolean {
  const { replica, paxos } = components;
  const isInTime = step.now < of.until;
  if (of.phase !== 'vote') return false;
  // A stopped agent keeps its vote.
  if (of.kind === 'stopped') return true;
  const { clusterState } = replica;
  // If this is the last voter, it first gives its vote to a member that stays (consensus/voters.ts).
  const isStillVoter =
    clusterState !== null &&
    isVoter(clusterState, self.id) &&
    (clusterState.voters.length > 1 || isAwaited(components));
  of.hadVote ||= isStillVoter;
  // If it exited as a voter, the others might never have a majority again. An agent that lost its name has to exit anyway.
  const mayWait = isInTime || (of.exit === 'left' && of.hadVote && isAwaited(components));
  if (isStillVoter && mayWait) {
    paxos.request({ kind: 'remove-voter', id: self.id }, step.now);
    return false;
  }
  // With one voter, end the session in the cluster state before exiting: that voter may just have given this agent a vote, and would need it.
  const session =
    clusterState?.voters.length === 1 && !isStillVoter && isInTime && self.state.isQuorate
      ? self.session
      : null;
  if (session !== null) {
    paxos.request({ kind: 'end', id: self.id, number: session.number, how: 'left' }, step.now);
    return false;
  }
  if (clusterState !== null && !isStillVoter && !isAdoptedByMajority(self, components) && mayWait)
    return false;
  of.phase = 'final-messages';
  return true;
}

/** Whether other members remain or are expected back, so that they need this vote or its successor. */
function isAwaited({ members, replica }: ClusterComponents): boolean {
  const { clusterState, voterIds } = replica;
  const hasLeft = (id: NodeId): boolean =>
    clusterState?.sessions.find((session) => session.id === id)?.end === 'left';
  return (
    members.others.length > 0 ||
    absentHost(clusterState) !== undefined ||
    voterIds.some((id) => id !== members.own?.id && !hasLeft(id))
  );
}

/** A host that may return. */
function absentHost(clusterState: ClusterState | null): Session | undefined {
  return clusterState?.sessions.find(({ end }) => end !== null && end !== 'left');
}

/**
 * A voter that removed itself waits until a majority of the remaining voters has that cluster state. Otherwise the decision could be lost with it.
 */
function isAdoptedByMajority(self: LocalNode, { members, replica }: ClusterComponents): boolean {
  const { voterIds, version } = replica;
  const adopted = voterIds.filter(
    (id) => id === self.id || (members.get(id)?.stateVersion ?? 0) >= version,
  ).length;
  return adopted >= majorityOf(voterIds.length);
}

function wouldLoseQuorum(message: string): CommandResult {
  return { kind: 'refused', code: 'would-lose-quorum', message };
}
