// How the failure detector's times follow the profile.
//
// Suppose a backup pauses host A for two seconds every night, so its operator chooses `wan`. If
// only the lease grew, A would keep its work, but balancers would still drop it. So our times are
// given for `lan`, and a longer profile stretches them all alike. A shorter one leaves them alone,
// because the ordinary stalls of a busy host would make it suspect.

import { PROFILES, type Timings } from '../base/pure/timings.ts';

/** The factor for a time that is given for `lan`. */
export function timeoutScaleOf({ baseIntervalMs }: Timings): number {
  return Math.max(1, baseIntervalMs / PROFILES.lan.baseIntervalMs);
}
