// Helps choose which hosts become voters, in a new cluster and later (R11 and R7 in RULES.md).

import { type Address, hostOf } from '../base/pure/ids.ts';

/**
 * Returns the first candidate whose zone has the fewest voters, so that losing a zone costs as few
 * votes as possible.
 */
export function pickFromEmptiestZone<Candidate>(
  eligible: readonly Candidate[],
  votersInZoneOf: (candidate: Candidate) => number,
): Candidate | undefined {
  const counts = eligible.map(votersInZoneOf);
  return eligible[counts.indexOf(Math.min(...counts))];
}

/**
 * Returns whether no voter has this IP address, so that one host can't gain a majority by running
 * several agents. Loopback addresses are exempt, and `mayShareHost` turns the check off.
 */
export function isOnSeparateHost(
  address: Address,
  voterAddresses: readonly Address[],
  mayShareHost: boolean,
): boolean {
  const host = hostOf(address);
  return (
    mayShareHost ||
    host.startsWith('127.') ||
    host === '::1' ||
    voterAddresses.every((voterAddress) => hostOf(voterAddress) !== host)
  );
}
