// Describes which change of the cluster state each command asks for, so that answers.ts can check
// the agent's answers. We deliberately don't reuse the agent's own test of whether a request has
// taken effect, because that test is what we are checking.

import type { ClusterState, Command, NodeId } from '../../../src/quorum/index.ts';

export interface ExpectedEffect {
  /** Whether this cluster state justifies the answer `done`. */
  readonly isConfirmedBy: (clusterState: ClusterState) => boolean;
  /**
   * Whether this transition makes the requested change, and can only be due to a command. Changes
   * that the voters also make on their own don't count.
   */
  readonly explains: (before: ClusterState, after: ClusterState) => boolean;
  /**
   * True if the request names the version that it replaces, so that it takes effect at most once.
   */
  readonly isCompareAndSet?: boolean;
  /**
   * True if `done` must rest on a cluster state that is at least as new as the newest one that any
   * node held when the command began (R9). Otherwise the agent's own copy is recent enough.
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
 * Returns the change that this command asks for. Returns null if it isn't a command that answers.ts
 * checks (I12), or if the command names an unknown member.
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

/** Returns the effect of a command that asks for this condition to become true. */
function becomesTrue(isConfirmedBy: ExpectedEffect['isConfirmedBy']): ExpectedEffect {
  return {
    isConfirmedBy,
    explains: (before, after) => !isConfirmedBy(before) && isConfirmedBy(after),
  };
}

function entryEffect({ entry, seenVersion }: Extract<Command, { kind: 'entry' }>): ExpectedEffect {
  // An *order* is an entry with which an operator stops a lock or drains a host.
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
    // A temporary delay reverts by itself when it expires, which can look like this command.
    const hasExpired = old.untilS !== 0 && old.revertToMs === ms && forMs === null;
    // An agent that meets another cluster also sets a temporary delay (R13). We tell that delay
    // from the command's by the time at which it expires.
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
    // If a host returns with a new id, its new session replaces the old one, which isn't due to
    // `forget`. So no session with the same name may be left either.
    return (
      session !== undefined &&
      !after.sessions.some((other) => other.id === id || other.name === session.name)
    );
  };
  return { isConfirmedBy, explains };
}

/**
 * Returns a test of whether a transition takes the vote from this member while its session is open.
 * That takes a command, since on their own the voters only replace a member without a session.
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
