// Scales the failure detector's timeouts to the timing profile.
//
// The timeouts are written for the `lan` profile, and a slower profile stretches them all alike.
// Suppose a backup pauses host A for two seconds every night, so its operator chooses `wan`. If
// only the lease grew, A would still become suspect, and load balancers would drop it.
//
// A faster profile doesn't shorten the timeouts, or a busy host's ordinary stalls would make it
// suspect.

import { PROFILES, type Timings } from '../base/pure/timings.ts';

/** Returns the factor by which to multiply a timeout that is written for `lan`. */
export function timeoutScaleOf({ baseIntervalMs }: Timings): number {
  return Math.max(1, baseIntervalMs / PROFILES.lan.baseIntervalMs);
}
