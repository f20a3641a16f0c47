// Requests between members name the runs of both agents. A restarted agent has forgotten what it was told, so it counts as another one, and
// a recorded request cannot be used again.

import type { MemberView } from '../../core/index.ts';
import type { Clock } from '../ports.ts';
import type { Shared } from '../shared.ts';

/** A run of an agent. */
type Run = Pick<MemberView, 'id' | 'sessionNumber'>;

interface Parts extends Pick<Shared, 'view'> {
  readonly clock: Pick<Clock, 'nowMs'>;
}

export function runOf({ id, sessionNumber }: Run): Run {
  return { id, sessionNumber };
}

export function isSameRun(one: Run, other: Run): boolean {
  return one.id === other.id && one.sessionNumber === other.sessionNumber;
}

/** The other members that may answer. */
export function peersOf({ view, clock }: Parts): readonly MemberView[] {
  const members = view().members(clock.nowMs());
  return members.filter(({ isSelf, state }) => !isSelf && (state === 'alive' || state === 'suspect'));
}

/** Undefined: the request is for another run, or does not come from a peer. */
export function senderOf(parts: Parts, to: Run, by: Run): MemberView | undefined {
  return isSameRun(to, parts.view()) ? peersOf(parts).find((one) => isSameRun(one, by)) : undefined;
}
