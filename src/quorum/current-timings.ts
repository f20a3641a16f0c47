// The durations that this agent uses right now. They come from the cluster's timing *profile*, such
// as `lan` (R1 in RULES.md). The voters record the profile in the *cluster state*.
//
// Don't copy a duration: read it from this object each time, because a running cluster can switch
// to a profile with longer durations. Host A might then keep its lease for 9 s, while voter B, with
// an old copy of `failMs`, declares A failed after 4.5 s.

import {
  isLongerProfile,
  isProfileName,
  PROFILES,
  type ProfileName,
  type Timings,
} from '../base/pure/timings.ts';
import type { Member } from '../membership/index.ts';
import type { LocalNode } from './local-node.ts';

/** The key under which voters gossip their profile, for hosts that have no cluster state. */
export const PROFILE_GOSSIP_KEY = 'profile';

export class CurrentTimings implements Timings {
  readonly #self: LocalNode;
  /** Our profile while we have no cluster state. No lease ever depends on it. */
  #fallbackProfile: ProfileName;

  constructor(self: LocalNode, configured: ProfileName) {
    this.#self = self;
    this.#fallbackProfile = configured;
  }

  /**
   * Adopts the profile that a live member gossips, if it is longer than our fallback profile.
   * Gossip-only hosts have no cluster state, so they would otherwise miss a switch to a longer
   * profile, and suspect hosts too early.
   */
  adoptLongerProfile({ values, isLive }: Member): void {
    const memberProfile = values.get(PROFILE_GOSSIP_KEY);
    if (
      isLive &&
      isProfileName(memberProfile) &&
      isLongerProfile(memberProfile, this.#fallbackProfile)
    ) {
      this.#fallbackProfile = memberProfile;
    }
  }

  /**
   * The profile that a voter should gossip, or null for `lan` and shorter profiles. The failure
   * detector uses the same timeouts for all of those, so gossip-only hosts needn't know.
   */
  get profileToGossip(): ProfileName | null {
    return isLongerProfile(this.profile, 'lan') ? this.profile : null;
  }

  get profile(): ProfileName {
    return this.#self.clusterState?.profile ?? this.#fallbackProfile;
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
