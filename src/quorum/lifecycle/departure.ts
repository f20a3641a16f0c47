// Decides when a departing agent may move on to its next step (R7 in RULES.md). In a *departure*,
// the agent either stops or leaves for good. It stops its workloads, releases its locks, gives up
// its vote if it's leaving, and finally tells the others. lifecycle.ts carries these steps out.
//
// The vote is the delicate part. Suppose A, B and C are the voters, and A and B leave without
// giving up their votes. C is healthy, but it will never have a majority again. So a leaving voter
// stays until a majority of the others knows that its vote is gone.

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
 * How long a leave waits for the voters, in multiples of `failMs`. The timeout is generous because
 * votes are removed one at a time, and other hosts may be leaving before us.
 */
const LEAVE_TIMEOUT_FACTOR = 10;

/** Returns the plan for a stop or a leave. `ticket` is the operator's command to answer, if any. */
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
 * Replaces a leave in progress with a stop, as on SIGTERM. The leave command fails, and the agent
 * no longer waits for its vote to be removed.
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
 * Returns why we may not leave now, or null if we may. If we are a voter, it takes a majority to
 * remove our vote, and a majority of the remaining voters must be alive.
 */
export function leaveRefusal(
  self: LocalNode,
  { members, replica }: ClusterComponents,
  now: MonotonicMs,
): CommandResult | null {
  const { clusterState } = replica;
  if (clusterState === null || !replica.isVoter) return null;
  const remainingVoters = clusterState.voters.filter(({ id }) => id !== self.id);
  if (remainingVoters.length === 0) return soleVoterRefusal(clusterState, members);

  if (!self.canChangeClusterState) {
    const message =
      'this agent is not quorate, so no majority can remove its vote now: ' +
      'leave when it is quorate again, or stop the agent, which keeps its vote';
    return { kind: 'refused', code: 'not-quorate', message };
  }

  const aliveCount = remainingVoters
    .map(({ id }) => members.get(id))
    .filter((voter) => voter !== undefined)
    .filter((member) => !members.isOverdue(member, now)).length;
  const needed = majorityOf(remainingVoters.length);
  if (aliveCount >= needed) return null;
  return wouldLoseQuorum(
    `only ${aliveCount} of the ${remainingVoters.length} voters that would remain are alive, and ${needed} are needed`,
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
 * Returns true if we may exit now. Otherwise asks the voters for what we still need, such as the
 * removal of our vote. It is called on each tick until it returns true.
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

  const mustGiveUpVote = wouldLeavingChangeVoters(self, components);
  if (mustGiveUpVote) departure.markHadVote();

  // If the others need our vote, we wait even past the deadline, or they might never have a
  // majority again. When we leave to join another cluster, we don't wait, because the other members
  // abandon this cluster too (R11).
  const isBeforeDeadline = step.now < plan.deadline;
  const isVoteNeeded = plan.exit === 'left' && departure.hadVote && othersRemain(components);
  const shouldWait = isBeforeDeadline || isVoteNeeded;
  if (mustGiveUpVote) {
    if (shouldWait) paxos.request({ kind: 'remove-voter', id: self.id }, step.now);
    return !shouldWait;
  }

  // The only voter may be about to give us a vote, and would then have no majority without us. So
  // we ask it to record that we have left, by ending our session (our right to run workloads). We
  // stay until it has done so or the deadline passes.
  const { session } = self;
  const hasSoleVoter = clusterState.voters.length === 1;
  if (hasSoleVoter && isBeforeDeadline && self.state.isQuorate && session !== null) {
    paxos.request({ kind: 'end', id: self.id, number: session.number, how: 'left' }, step.now);
    return false;
  }
  return isAdoptedByMajority(self, components) || !shouldWait;
}

/**
 * Whether we have a vote that we must give up before we leave. If other members remain, even the
 * only voter does so. It first makes one of them a voter (consensus/voters.ts).
 */
export function wouldLeavingChangeVoters(self: LocalNode, components: ClusterComponents): boolean {
  const { clusterState } = components.replica;
  if (clusterState === null || !isVoter(clusterState, self.id)) return false;
  return clusterState.voters.length > 1 || othersRemain(components);
}

/** Whether other members are still here or expected back. */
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
