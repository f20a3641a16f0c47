// The *expected effect* of a command (a request to the agent) is the change that the command asks
// for in the *cluster state*, the data that the voters agree on. answers.ts uses these effects to
// check the agent's answers. The agent has similar code, which we don't reuse because it is what we
// are testing.

import type { ClusterState, Command, NodeId } from '../../../src/quorum/index.ts';

export interface ExpectedEffect {
  /** Whether this cluster state justifies the answer `done`. */
  readonly isConfirmedBy: (clusterState: ClusterState) => boolean;
  /**
   * Whether the command explains the change from `before` to `after`. It is false for changes that
   * the voters also make on their own.
   */
  readonly explains: (before: ClusterState, after: ClusterState) => boolean;
  /** True if the command names the version that it replaces, and so takes effect at most once. */
  readonly isCompareAndSet?: boolean;
  /**
   * True if a stale cluster state can't justify `done`. The state must be at least as new as the
   * newest one that any agent had when the command began (R9 in src/quorum/RULES.md).
   */
  readonly needsCurrentClusterState?: boolean;
}

/** The agent that receives the command, as it is at that moment. */
interface Agent {
  readonly id: NodeId;
  readonly wallMs: number;
  readonly idOf: (name: string) => NodeId | undefined;
}

/**
 * Returns the change that this command asks for. Returns null if the command names an unknown
 * member, or if invariant I12 (true answers) doesn't cover it.
 */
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
        isConfirmedBy: (clusterState) =>
          !isVoter(clusterState, self) || isLastMember(clusterState, self),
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
      // The voters also add voters unasked, so an addition can't be blamed on a refused command.
      return { isConfirmedBy: (clusterState) => isVoter(clusterState, id), explains: () => false };
    }
    default:
      return null;
  }
}

/** Returns the effect of a command that asks for this condition to become true. */
function becomesTrue(isConfirmedBy: ExpectedEffect['isConfirmedBy']): ExpectedEffect {
  return {
    isConfirmedBy,
    explains: (before, after) => !isConfirmedBy(before) && isConfirmedBy(after),
  };
}

function entryEffect({ entry, seenVersion }: Extract<Command, { kind: 'entry' }>): ExpectedEffect {
  // An *entry* is a named value in the cluster state. An *order* is an entry with which an operator
  // stops a lock or drains a host.
  const isOrder = entry.namespace === 'stopped' || entry.namespace === 'drained';
  const isConfirmedBy = ({ entries }: ClusterState): boolean => {
    const stored = entries.find(
      ({ namespace, name }) => namespace === entry.namespace && name === entry.name,
    );
    return (stored?.value ?? null) === entry.value;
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
    // When a temporary delay expires, the old value returns, which can look like this command.
    const hasExpired = old.untilS !== 0 && old.revertToMs === ms && forMs === null;
    // An agent that meets another cluster sets a temporary delay by itself (R13). So we only
    // attribute a temporary delay to this command if it expires at the requested time.
    const { version, untilS } = after.failoverDelay;
    const hasRequestedExpiry = forMs === null || Math.abs(untilS - (wallMs + forMs) / 1000) < 2;
    return version === after.version && isConfirmedBy(after) && hasRequestedExpiry && !hasExpired;
  };
  return { isConfirmedBy, explains, isCompareAndSet: true };
}

function forgetEffect(id: NodeId): ExpectedEffect {
  const isConfirmedBy = (clusterState: ClusterState): boolean =>
    !isVoter(clusterState, id) && !clusterState.sessions.some((session) => session.id === id);
  const explains = (before: ClusterState, after: ClusterState): boolean => {
    const session = before.sessions.find((other) => other.id === id);
    // A member's session record also disappears when its host returns with a new id. That isn't due
    // to `forget`, so we require the name to be gone too.
    return (
      session !== undefined &&
      !after.sessions.some((other) => other.id === id || other.name === session.name)
    );
  };
  return { isConfirmedBy, explains };
}

/**
 * Returns a test of whether this member loses its vote while its *session* (its right to run
 * workloads) is open. Only a command can cause that: on their own, the voters only replace members
 * without an open session.
 */
function losesVote(id: NodeId): ExpectedEffect['explains'] {
  return (before, after) =>
    isVoter(before, id) &&
    !isVoter(after, id) &&
    before.sessions.some((session) => session.id === id && session.end === null);
}

function isVoter({ voters }: ClusterState, id: NodeId): boolean {
  return voters.some((voter) => voter.id === id);
}

/** Whether all other members have left. The last one may then leave without handing on its vote. */
function isLastMember({ sessions }: ClusterState, id: NodeId): boolean {
  return sessions.every((session) => session.id === id || session.end === 'left');
}
