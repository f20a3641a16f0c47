// Where votes may go, both at a first start (R11) and later (R7).

import { type Address, hostOf } from '../base/pure/ids.ts';

/** Spreads voters over zones, so that losing a zone costs as few votes as possible. */
export function fromEmptiestZone<Candidate>(
  eligible: readonly Candidate[],
  votersInZoneOf: (candidate: Candidate) => number,
): Candidate | undefined {
  const counts = eligible.map(votersInZoneOf);
  return eligible[counts.indexOf(Math.min(...counts))];
}

/** One host must not gain a majority by running several agents. Loopback clusters are exempt. */
export function isSeparate(
  address: Address,
  seats: readonly Address[],
  mayShareHost: boolean,
): boolean {
  const host = hostOf(address);
  return (
    mayShareHost ||
    host.startsWith('127.') ||
    host === '::1' ||
    seats.every((seat) => hostOf(seat) !== host)
  );
}
