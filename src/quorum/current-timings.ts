// The timings that this agent goes by right now (R1).
//
// A cluster can take a longer profile while it runs. Suppose voter B had copied T_fail at its start.
// After the change, A would keep its lease for 9 s, and B would replace it after 4.5 s. So everything
// holds on to this one object, and reads a duration only when it needs it.

import {
  isLongerProfile,
  isProfileName,
  PROFILES,
  type ProfileName,
  type Timings,
} from '../base/pure/timings.ts';
import type { Member } from '../membership/index.ts';
import type { LocalNode } from './local-node.ts';

/** The gossiped value in which voters name their profile, for hosts without a cluster state. */
export const PROFILE = 'profile';

export class CurrentTimings implements Timings {
  readonly #self: LocalNode;
  /** Our profile while we have no cluster state. No lease ever depends on it. */
  #fallback: ProfileName;

  constructor(self: LocalNode, configured: ProfileName) {
    this.#self = self;
    this.#fallback = configured;
  }

  /** Takes a voter's profile if it is longer. Otherwise we would suspect hosts that it tolerates. */
  follow({ values, isLive }: Member): void {
    const theirs = values.get(PROFILE);
    if (isLive && isProfileName(theirs) && isLongerProfile(theirs, this.#fallback)) {
      this.#fallback = theirs;
    }
  }

  /** The failure detector treats all profiles up to `lan` alike, so only a longer one is news. */
  get gossiped(): ProfileName | null {
    return isLongerProfile(this.profile, 'lan') ? this.profile : null;
  }

  get profile(): ProfileName {
    return this.#self.clusterState?.profile ?? this.#fallback;
  }

  get baseIntervalMs(): number {
    return PROFILES[this.profile].baseIntervalMs;
  }

  get leaseMs(): number {
    return PROFILES[this.profile].leaseMs;
  }

  get lagMs(): number {
    return PROFILES[this.profile].lagMs;
  }

  get stopMs(): number {
    return PROFILES[this.profile].stopMs;
  }

  get failMs(): number {
    return PROFILES[this.profile].failMs;
  }

  get reconfigDelayMs(): number {
    return PROFILES[this.profile].reconfigDelayMs;
  }
}
