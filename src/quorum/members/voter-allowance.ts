// Works out how much a process may send to the voters (R14 in RULES.md). Without a limit, late
// answers would cause retries, and the retries would keep overloaded voters from recovering.
//
// Gossip spreads evenly over the cluster, but everybody's heartbeats go to the same few voters, so
// that traffic has a budget of its own. We count it in *rounds* per heartbeat interval, where a
// round is one datagram to each voter.

import { heartbeatMs, type Timings } from '../../base/pure/timings.ts';
import type { Allowance } from '../../membership/index.ts';

/** The rounds for regular heartbeats. This is just over 1 because jitter sends them a bit early. */
const REGULAR_ROUNDS = 1.05;
/**
 * The spare rounds, for retries and relays. A process without a lease gets few, because its retries
 * would save no lease, and would keep overloaded voters from recovering.
 */
const SPARE_ROUNDS = { withLease: 1.95, withoutLease: 0.2 };
/**
 * Retries save leases, so we only cut the spare rounds once `Conditions.health` is below this
 * value.
 */
const FULL_SPARE_HEALTH_MIN = 1 / 4;
/**
 * A host gets *extra rounds*, so that it can try every route at once. Their number is this constant
 * divided by the square of the host count: 16 with five hosts, and 1 with twenty. If all hosts try
 * every route, a voter's load grows with that square.
 */
const EXTRA_ROUNDS_FACTOR = 400;
/**
 * A voter caps the host count at this value, so that it keeps some extra rounds in a large cluster.
 * Voters need those rounds most, because every lease depends on the voters keeping their own
 * leases.
 */
const VOTER_HOST_COUNT_MAX = 9;
/** How many rounds can be saved up, in addition to the extra rounds. */
const BURST_ROUNDS = 1;

interface Conditions {
  readonly isVoter: boolean;
  readonly hostCount: number;
  readonly voterCount: number;
  readonly hasLease: boolean;
  /** 1 while answers are prompt, and closer to 0 the later they come. */
  readonly health: number;
}

/** Returns the rate and the burst size for the budget, in datagrams. */
export function voterAllowance(
  { isVoter, hostCount, voterCount, hasLease, health }: Conditions,
  timings: Timings,
): Allowance {
  const countedHosts = isVoter ? Math.min(hostCount, VOTER_HOST_COUNT_MAX) : hostCount;
  const extraRounds = (health * EXTRA_ROUNDS_FACTOR) / Math.max(countedHosts, voterCount) ** 2;
  const spareRounds = hasLease ? SPARE_ROUNDS.withLease : SPARE_ROUNDS.withoutLease;
  const rounds =
    REGULAR_ROUNDS + spareRounds * Math.min(1, health / FULL_SPARE_HEALTH_MIN) + extraRounds;
  return {
    perSecond: (1000 * voterCount * rounds) / heartbeatMs(timings),
    burst: voterCount * (BURST_ROUNDS + extraRounds),
  };
}
