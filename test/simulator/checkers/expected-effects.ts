// What each command asks of the cluster state, for answers.ts. This deliberately doesn't use the
// agent's own idea of when a request is settled, because that is what we are checking.

import type { ClusterState, Command, NodeId } from '../../../src/quorum/index.ts';

export interface ExpectedEffect {
  /** Whether this cluster state justifies the answer `done`. */
  readonly isConfirmedBy: (clusterState: ClusterState) => boolean;
  /** Whether this transition makes the change, in a way that the voters wouldn't unprompted. */
  readonly explains: (before: ClusterState, after: ClusterState) => boolean;
  /** The request names the version that it replaces, so it takes effect at most once. */
  readonly isCompareAndSet?: boolean;
  /** R9: a cluster state that was already outdated when the command began doesn't count. */
  readonly needsCurrentClusterState?: boolean;
}

/** The agent that receives the command, as it is at that moment. */
interface Agent {
  readonly id: NodeId;
  readonly wallMs: number;
  readonly idOf: (name: string) => NodeId | undefined;
}

/** Null if the command doesn't change the cluster state. */
export function expectedEffectOf(
  command: Command,
  { id: self, wallMs, idOf }: Agent,
): ExpectedEffect | null {
  switch (command.kind) {
    case 'entry':
      return entryEffect(command);
    case 'failover-delay':
      return failoverDelayEffect(command, wallMs);
    case 'use-key':
      return becomesTrue(({ keyId }) => keyId === command.keyId);
    case 'profile':
      return becomesTrue(({ profile }) => profile === command.profile);
    case 'leave':
      return {
        isConfirmedBy: (later) => !isVoter(later, self) || isLastMember(later, self),
        explains: losesVote(self),
      };
    case 'forget': {
      const id = idOf(command.name);
      return id === undefined ? null : forgetEffect(id);
    }
    case 'voters': {
      const id = idOf(command.add ?? command.remove ?? '');
      if (id === undefined) return null;
      if (command.add === undefined) {
        return {
          isConfirmedBy: (clusterState) => !isVoter(clusterState, id),
          explains: losesVote(id),
        };
      }
      // The voters add members by themselves, so an addition can't be blamed on a refused command.
      return { isConfirmedBy: (clusterState) => isVoter(clusterState, id), explains: () => false };
    }
    default:
      return null;
  }
}

function becomesTrue(isConfirmedBy: ExpectedEffect['isConfirmedBy']): ExpectedEffect {
  return {
    isConfirmedBy,
    explains: (before, after) => !isConfirmedBy(before) && isConfirmedBy(after),
  };
}

function entryEffect({ entry, seenVersion }: Extract<Command, { kind: 'entry' }>): ExpectedEffect {
  const isOrder = entry.namespace === 'stopped' || entry.namespace === 'drained';
  const isConfirmedBy = ({ entries }: ClusterState): boolean => {
    const found = entries.find(
      ({ namespace, name }) => namespace === entry.namespace && name === entry.name,
    );
    return (found?.value ?? null) === entry.value;
  };
  return {
    ...becomesTrue(isConfirmedBy),
    isCompareAndSet: true,
    needsCurrentClusterState: isOrder && seenVersion === undefined,
  };
}

function failoverDelayEffect(
  { ms, forMs }: Extract<Command, { kind: 'failover-delay' }>,
  wallMs: number,
): ExpectedEffect {
  const isConfirmedBy = ({ failoverDelay }: ClusterState): boolean =>
    failoverDelay.ms === ms && (failoverDelay.untilS === 0) === (forMs === null);
  const explains = ({ failoverDelay: old }: ClusterState, after: ClusterState): boolean => {
    const hasExpired = old.untilS !== 0 && old.revertToMs === ms && forMs === null;
    // An agent that meets another cluster sets a temporary delay too (R13), but with another end.
    const { version, untilS } = after.failoverDelay;
    const hasOurEnd = forMs === null || Math.abs(untilS - (wallMs + forMs) / 1000) < 2;
    return version === after.version && isConfirmedBy(after) && hasOurEnd && !hasExpired;
  };
  return { isConfirmedBy, explains, isCompareAndSet: true };
}

function forgetEffect(id: NodeId): ExpectedEffect {
  const isConfirmedBy = (clusterState: ClusterState): boolean =>
    !isVoter(clusterState, id) && !clusterState.sessions.some((session) => session.id === id);
  const explains = (before: ClusterState, after: ClusterState): boolean => {
    const session = before.sessions.find((other) => other.id === id);
    // A host that returns with a new id pushes its old session out of the cluster state.
    return (
      session !== undefined &&
      !after.sessions.some((other) => other.id === id || other.name === session.name)
    );
  };
  return { isConfirmedBy, explains };
}

/** Unprompted, the voters only replace a member that has no session. */
function losesVote(id: NodeId): ExpectedEffect['explains'] {
  return (before, after) =>
    isVoter(before, id) &&
    !isVoter(after, id) &&
    before.sessions.some((session) => session.id === id && session.end === null);
}

function isVoter({ voters }: ClusterState, id: NodeId): boolean {
  return voters.some((voter) => voter.id === id);
}

/** The last member has nobody to hand its vote to. */
function isLastMember({ sessions }: ClusterState, id: NodeId): boolean {
  return sessions.every((session) => session.id === id || session.end === 'left');
}
