// What the failure detector's probes have found out about one member, and the probe in progress.

import { type MonotonicMs, NEVER } from '../../base/pure/monotonic.ts';
import type { MemberInfo } from '../messages.ts';

/** Whether we are probing the member. Live members and suspects alike are probed. */
export type ProbeState =
  /** We have no reason to probe it. */
  | 'idle'
  /** The probe is waiting its turn. */
  | 'queued'
  /** We are waiting for an answer. A live member gets several probes, and a suspect gets one. */
  | 'probing'
  /**
   * The probe starts once the queue is empty. Either the member is new to us, or it has missed a roll
   * call: a small minority can't call everybody in time, and may have overlooked one of its own hosts.
   */
  | 'deferred';

/** What we knew when we began to suspect a member, for the log and the phi that we show. */
export interface SuspicionEvidence {
  readonly cause: 'missed-probes' | 'roll-call';
  readonly missedProbes: number;
  readonly phi: number;
  readonly silentMs: number;
  readonly doubtedBy: readonly string[];
}

export interface ProbeRecord {
  readonly state: ProbeState;
  /** Null unless the member is suspect. It stays while we probe that suspect again. */
  readonly suspicion: { readonly since: MonotonicMs; readonly evidence: SuspicionEvidence } | null;
  /** True after a direct answer, and false after two misses in a row. Null until we know. */
  readonly answersDirectly: boolean | null;

  // The rest is reset when we stop probing.

  /** We probe it to find out whether our latest suspects are the only ones. */
  readonly isFollowUp: boolean;
  /** Some peers that doubt this member too, for the log. */
  readonly doubters: readonly MemberInfo[];
  /** We share their doubt, because we have no recent word of this member ourselves. */
  readonly sharesPeerDoubt: boolean;
  /** How many probes in a row have timed out. */
  readonly misses: number;
  /** It has not answered in time, and has been silent since another process with its name began. */
  readonly seemsRestarted: boolean;
  /** When we sent the first and the latest probe, and when the latest counts as a miss. */
  readonly firstSentAt: MonotonicMs;
  readonly sentAt: MonotonicMs;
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
