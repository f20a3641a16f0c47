// What `Membership` needs from the code that runs it.

import type { Address } from '../base/pure/ids.ts';
import type { MonotonicMs } from '../base/pure/monotonic.ts';
import type { Random } from '../base/pure/random.ts';
import type { Timings } from '../base/pure/timings.ts';
import type { LocalMember } from './list/local-member.ts';
import type { Member } from './list/member.ts';
import type { MemberList } from './list/member-list.ts';

export interface MembershipOptions {
  readonly clusterName: string;
  readonly self: LocalMember;
  readonly list: MemberList;
  readonly random: Random;
  readonly above: UpperLayer;
}

/** What gossip needs to know from the quorum layer above it. Any answer may change over time. */
export interface UpperLayer {
  /** The cluster's timings, or our own until we have joined one. */
  timings(): Timings;
  /** Where to look for other members. */
  seeds(): readonly Address[];
  /**
   * Whether we were told to join other hosts. If so, an empty list means that we haven't found them
   * yet, not that we are alone.
   */
  expectsPeers(): boolean;
  /** Whether we reach a majority of the voters, judging by our lease or by their gossip. */
  reachesVoters(): boolean;
  /**
   * Our round-trip time to the voters. They are the busiest hosts, so they show overload, but
   * gossip with random peers seldom reaches them.
   */
  busiestRoundTripMs(): number;
  /** Whether to keep a member listed although it is no longer live. */
  isPinned(member: Member, now: MonotonicMs): boolean;
}
