// How much a process may send to the voters (R14). membership/spreading/budget.ts says why there is
// a limit.
//
// Gossip spreads evenly over the cluster, but everybody's heartbeats meet at the same few voters.
// So they have a budget of their own, in which a round is one datagram to each voter.

import { heartbeatMs, type Timings } from '../../base/pure/timings.ts';
import type { Allowance } from '../../membership/index.ts';

/** Per heartbeat interval. Jitter makes regular heartbeats slightly more frequent than that. */
const REGULAR_ROUNDS = 1.05;
/**
 * A process that has lost its lease has nothing left to save, and hurrying would only keep the
 * voters from recovering.
 */
const SPARE_ROUNDS = { withLease: 1.95, withoutLease: 0.2 };
/** Retries save leases, so they only shrink once health has fallen below this. */
const SPARE_HEALTH_MIN = 1 / 4;
/**
 * A few hosts can afford to try every route at once, which costs a voter the square of their
 * number. They get this many more rounds, divided by that square: 16 for five hosts, and 1 for
 * twenty.
 */
const SHARED_ROUNDS = 400;
/** Every lease depends on those of the voters, so theirs stop shrinking at this many hosts. */
const VOTER_SHARERS_MAX = 9;
const BURST_ROUNDS = 1;

interface Conditions {
  readonly isVoter: boolean;
  readonly hostCount: number;
  readonly voterCount: number;
  readonly hasLease: boolean;
  readonly health: number;
}

export function voterAllowance(
  { isVoter, hostCount, voterCount, hasLease, health }: Conditions,
  timings: Timings,
): Allowance {
  const sharers = isVoter ? Math.min(hostCount, VOTER_SHARERS_MAX) : hostCount;
  const extraRounds = (health * SHARED_ROUNDS) / Math.max(sharers, voterCount) ** 2;
  const spareRounds = hasLease ? SPARE_ROUNDS.withLease : SPARE_ROUNDS.withoutLease;
  const rounds =
    REGULAR_ROUNDS + spareRounds * Math.min(1, health / SPARE_HEALTH_MIN) + extraRounds;
  return {
    perSecond: (1000 * voterCount * rounds) / heartbeatMs(timings),
    burst: voterCount * (BURST_ROUNDS + extraRounds),
  };
}
