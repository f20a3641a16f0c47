// The failure detector's record of one member.

import { type MonotonicMs, NEVER } from '../base/pure/monotonic.ts';
import type { MemberInfo } from './messages.ts';

/** From any state, a sign of life leads to `trusted`, and a roll call may lead to `suspect`. */
export type ProbeState =
  /** Nothing is in question. */
  | 'trusted'
  /** Something speaks against our verdict, whichever that is, and a probe is waiting its turn. */
  | 'queued'
  /** We are waiting for an answer. A live member gets several attempts, and a suspect gets one. */
  | 'probing'
  /** It has missed too many probes, or a roll call. */
  | 'suspect'
  /** A small minority can't call everybody in time, so it probes this suspect when it's idle. */
  | 'second-chance';

/** What we knew when we began to suspect a member. It's only for the log. */
export interface Suspicion {
  readonly cause: 'missed-probes' | 'roll-call';
  readonly missedProbes: number;
  readonly phi: number;
  readonly silentMs: number;
  readonly doubtedBy: readonly string[];
}

export interface ProbeRecord {
  readonly state: ProbeState;
  /** It stays while we probe a suspect again. */
  readonly suspicion: { readonly since: MonotonicMs; readonly evidence: Suspicion } | null;
  /** Whether it answered our last probe itself, rather than through peers. Null until we know. */
  readonly answersDirectly: boolean | null;

  // The rest describes a queued or running probe, and ends with it.

  /** It will tell whether our latest suspects are the only ones. */
  readonly isFollowUp: boolean;
  /** Peers that doubt this member, and want to know if we reach it. */
  readonly doubters: readonly MemberInfo[];
  /** We have no sign of life to set against their doubt. */
  readonly isDoubtedByPeer: boolean;
  readonly misses: number;
  /** When we made the first and the latest attempt, and when that counts as a miss. */
  readonly firstSentAt: MonotonicMs;
  readonly sentAt: MonotonicMs;
  readonly timeoutAt: MonotonicMs;
}

export const NOT_PROBED: ProbeRecord = {
  state: 'trusted',
  suspicion: null,
  answersDirectly: null,
  isFollowUp: false,
  doubters: [],
  isDoubtedByPeer: false,
  misses: 0,
  firstSentAt: NEVER,
  sentAt: NEVER,
  timeoutAt: NEVER,
};
