// Decides when a departing agent may move on to its next step (R7). A *departure* is a stop, or a
// leave for good. The agent stops its workloads, releases its locks, gives up its vote if it's
// leaving, and finally tells the others. lifecycle.ts carries these steps out.
//
// The vote is the delicate part. Suppose A, B and C are the voters, and A and B leave without
// giving up their votes. C is healthy, but it will never have a majority again. So a voter that
// leaves stays until a majority of the others has a cluster state without its vote.

import type { NodeId } from '../../base/pure/ids.ts';
import { asMonotonic, type MonotonicMs } from '../../base/pure/monotonic.ts';
import type { Timings } from '../../base/pure/timings.ts';
import { type ClusterState, isVoter, majorityOf, type Session } from '../cluster-state-types.ts';
import { Departure, type DeparturePlan } from '../departure-state.ts';
import type { CommandResult } from '../effect.ts';
import type { LocalNode } from '../local-node.ts';
import type { Step } from '../step.ts';
import type { ClusterComponents } from './components.ts';

/**
 * Sets a leave's deadline, in multiples of `failMs`. It is generous because other changes of the
 * voters may be ahead of ours.
 */
const LEAVE_TIMEOUT_FACTOR = 10;

/** Returns the plan for a stop or a leave. `ticket` is the command to answer at the end, if any. */
export function planDeparture(
  kind: DeparturePlan['kind'],
  ticket: number | null,
  timings: Timings,
  now: MonotonicMs,
): DeparturePlan {
  const message = kind === 'left' ? 'left the cluster' : 'stopped';
  return {
    kind,
    ticket,
    exit: kind,
    message,
    since: now,
    deadline: asMonotonic(now + timings.stopMs + LEAVE_TIMEOUT_FACTOR * timings.failMs),
  };
}

/**
 * Turns a leave that is in progress into a stop, as on SIGTERM, and returns the new departure. The
 * leave command fails, and the agent no longer waits for its vote to be removed.
 */
export function replaceByStop(leave: Departure, stop: DeparturePlan, step: Step): Departure {
  const message =
    'this agent was stopped before it could give its vote back: ' +
    'it has not left, and the cluster still counts its vote';
  const { ticket } = leave.plan;
  if (ticket !== null) {
    step.completeCommand(ticket, { kind: 'refused', code: 'leaving', message });
  }
  return new Departure(stop, leave.phase);
}

/**
 * Returns why we may not leave now, or null if we may. A voter needs a majority to remove its vote,
 * and a majority of the remaining voters must be alive.
 */
export function leaveRefusal(
  self: LocalNode,
  { members, replica }: ClusterComponents,
  now: MonotonicMs,
): CommandResult | null {
  const { clusterState } = replica;
  if (clusterState === null || !replica.isVoter) return null;
  const remaining = clusterState.voters.filter(({ id }) => id !== self.id);
  if (remaining.length === 0) return soleVoterRefusal(clusterState, members);

  if (!self.canChangeClusterState) {
    const message =
      'this agent is not quorate, so no majority can remove its vote now: ' +
      'leave when it is quorate again, or stop the agent, which keeps its vote';
    return { kind: 'refused', code: 'not-quorate', message };
  }

  const aliveCount = remaining
    .map(({ id }) => members.get(id))
    .filter((voter) => voter !== undefined)
    .filter((member) => !members.isOverdue(member, now)).length;
  const needed = majorityOf(remaining.length);
  if (aliveCount >= needed) return null;
  return wouldLoseQuorum(
    `only ${aliveCount} of the ${remaining.length} voters that would remain are alive, and ${needed} are needed`,
  );
}

/**
 * Returns why the only voter may not leave, or null if it may. It may leave if another member can
 * take over its vote, or if no other host is here or expected back.
 */
function soleVoterRefusal(
  clusterState: ClusterState,
  members: ClusterComponents['members'],
): CommandResult | null {
  if (members.others.length === 0) {
    const absent = findAbsentHost(clusterState);
    if (absent === undefined) return null;
    return wouldLoseQuorum(
      `this agent is the only voter, and ${absent.name} would come back to a cluster without ` +
        'voters: remove that host first (quorate leave NAME), or stop this agent without leaving',
    );
  }

  const hasSuccessor =
    clusterState.maxVoters > 1 &&
    members.others.some(
      ({ info, candidacy }) => info.meta.hasVoterRole && candidacy?.isVoterCandidate !== false,
    );
  if (hasSuccessor) return null;
  return wouldLoseQuorum(
    'this agent is the only voter, and no other member can vote: ' +
      'without it, no leader and no lock could be chosen',
  );
}

/**
 * Asks the voters for any decision that we need before we exit, such as the removal of our vote.
 * Returns true if we may exit now. Until then, the caller calls this again on each tick.
 */
export function prepareExit(
  departure: Departure,
  self: LocalNode,
  components: ClusterComponents,
  step: Step,
): boolean {
  const { replica, paxos } = components;
  const { clusterState } = replica;
  const { plan } = departure;
  // An agent that merely stops keeps its vote.
  if (plan.kind === 'stopped' || clusterState === null) return true;

  // Even the last voter gives up its vote if others remain. It first makes one of them a voter
  // (consensus/voters.ts).
  const mustGiveUpVote =
    isVoter(clusterState, self.id) && (clusterState.voters.length > 1 || othersRemain(components));
  if (mustGiveUpVote) departure.recordVote();

  // If we exited as a voter, the others might never have a majority again, so we wait even past the
  // deadline. We don't wait if we are switching to another cluster (R11), because all members are
  // abandoning this one.
  const isBeforeDeadline = step.now < plan.deadline;
  const isVoteNeeded = plan.exit === 'left' && departure.hadVote && othersRemain(components);
  const mayWait = isBeforeDeadline || isVoteNeeded;
  if (mustGiveUpVote) {
    if (mayWait) paxos.request({ kind: 'remove-voter', id: self.id }, step.now);
    return !mayWait;
  }

  // A sole voter may be making us a voter too, and would then have no majority without us. So we
  // ask it to end our session, and stay until the cluster state shows that, or until the deadline.
  const { session } = self;
  const hasSoleVoter = clusterState.voters.length === 1;
  if (hasSoleVoter && isBeforeDeadline && self.state.isQuorate && session !== null) {
    paxos.request({ kind: 'end', id: self.id, number: session.number, how: 'left' }, step.now);
    return false;
  }
  return isAdoptedByMajority(self, components) || !mayWait;
}

/** Whether other members are still here or expected back, and so need our vote or a successor. */
function othersRemain({ members, replica }: ClusterComponents): boolean {
  const { clusterState, voterIds } = replica;
  const hasLeft = (id: NodeId): boolean =>
    clusterState?.sessions.find((session) => session.id === id)?.end === 'left';
  return (
    members.others.length > 0 ||
    findAbsentHost(clusterState) !== undefined ||
    voterIds.some((id) => id !== members.ownMember?.id && !hasLeft(id))
  );
}

/** Returns the ended session of some host that hasn't left for good, and so may come back. */
function findAbsentHost(clusterState: ClusterState | null): Session | undefined {
  return clusterState?.sessions.find(({ end }) => end !== null && end !== 'left');
}

/**
 * Whether a majority of the voters has our version of the cluster state. Until then, the decision
 * that removed our vote could be lost along with us.
 */
function isAdoptedByMajority(self: LocalNode, { members, replica }: ClusterComponents): boolean {
  const { voterIds, version } = replica;
  const adoptedCount = voterIds.filter(
    (id) => id === self.id || (members.get(id)?.stateVersion ?? 0) >= version,
  ).length;
  return adoptedCount >= majorityOf(voterIds.length);
}

function wouldLoseQuorum(message: string): CommandResult {
  return { kind: 'refused', code: 'would-lose-quorum', message };
}
