// Scales the failure detector's timeouts to the timing profile.
//
// Suppose a backup pauses host A for two seconds every night, so its operator chooses `wan`. If
// only the lease grew, A would keep its work, but balancers would still drop it. So our timeouts
// are written for `lan`, and a slower profile stretches them all alike. A faster profile doesn't
// shorten them, because the ordinary stalls of a busy host would then make it suspect.

import { PROFILES, type Timings } from '../base/pure/timings.ts';

/** Returns the factor by which to multiply a timeout that is written for `lan`. */
export function timeoutScaleOf({ baseIntervalMs }: Timings): number {
  return Math.max(1, baseIntervalMs / PROFILES.lan.baseIntervalMs);
}
