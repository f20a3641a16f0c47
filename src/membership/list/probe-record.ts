// What the failure detector's probes have found out about one member, and the probe in progress. A
// *probe* is a packet that asks for an answer, and a *miss* is a probe that has timed out. We
// *doubt* a member by asking our peers to probe it too. member.ts defines live and suspect.

import { type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { MemberInfo } from '../messages.ts';

/** Whether we are probing the member. Live members and suspects alike are probed. */
export type ProbeState =
  /** We have no reason to probe it. */
  | 'idle'
  /** The probe is waiting in the queue. */
  | 'queued'
  /** We are waiting for an answer. After a miss, we retry a live member, but not a suspect. */
  | 'probing'
  /**
   * The probe starts once the queue is empty. The member is new to us, or was absent from a *roll
   * call*, a check of all members at once (roll-call.ts). A roll call may end before it has reached
   * everybody, so we recheck some of the absent members.
   */
  | 'deferred';

/** What we knew when we began to suspect a member. It is logged and shown to users. */
export interface SuspicionEvidence {
  readonly cause: 'missed-probes' | 'roll-call';
  readonly missedProbes: number;
  readonly phi: number;
  readonly silentMs: number;
  /** The names of some peers that doubted the member too. */
  readonly doubtedBy: readonly string[];
}

export interface ProbeRecord {
  readonly state: ProbeState;
  /** Since when and why we suspect the member, or null. A new probe doesn't reset this. */
  readonly suspicion: { readonly since: MonotonicMs; readonly evidence: SuspicionEvidence } | null;
  /**
   * Whether the member answers our own probes: true after an answer, false after two misses in a
   * row, and null until either has happened.
   */
  readonly answersDirectly: boolean | null;

  // The remaining fields are reset when we stop probing.

  /** We are probing it because another member has just become suspect, and more may have failed. */
  readonly isFollowUp: boolean;
  /** Some peers that doubt this member too, for the log. */
  readonly doubters: readonly MemberInfo[];
  /**
   * We have adopted a peer's doubt without waiting for misses of our own. We do that if we lack the
   * member's values (such as tags), or know of no heartbeat since our own start or last pause.
   */
  readonly sharesPeerDoubt: boolean;
  /** How many probes in a row have timed out. */
  readonly misses: number;
  /**
   * Another process with the member's name has started since the member's last heartbeat. This is
   * updated after each miss, and during a roll call.
   */
  readonly seemsRestarted: boolean;
  /** When we sent the first of the current series of probes. */
  readonly firstSentAt: MonotonicMs;
  /** When we sent the latest probe. */
  readonly sentAt: MonotonicMs;
  /** When the latest probe counts as a miss. */
  readonly timeoutAt: MonotonicMs;
}

export const NOT_PROBED: ProbeRecord = {
  state: 'idle',
  suspicion: null,
  answersDirectly: null,
  isFollowUp: false,
  doubters: [],
  sharesPeerDoubt: false,
  misses: 0,
  seemsRestarted: false,
  firstSentAt: NEVER,
  sentAt: NEVER,
  timeoutAt: NEVER,
};
