// Parses the output of `ip -o address show`, which has more detail than `os.networkInterfaces()`.

import { PROFILES } from './pure/timings.ts';

/**
 * The longest lifetime of a service's address. It is called *floating* because it moves from host
 * to host with the service. It expires along with the lease.
 */
export const FLOATING_LIFETIME_MS_MAX = PROFILES.wan.failMs;

export interface ListedAddress {
  readonly ip: string;
  /** Whether it belongs to a service. We tell by its lifetime, which is shorter than DHCP's. */
  readonly isFloating: boolean;
  /** Whether it is an IPv6 privacy address, which the kernel replaces every day. */
  readonly isTemporary: boolean;
}

export function parseAddressList(output: string): ListedAddress[] {
  const lines = [...output.matchAll(/ inet6? ([^\s/]+)(.*) valid_lft (?:forever|(\d+)sec)/g)];
  return lines.map(([, ip, flags, seconds]) => ({
    ip: ip!,
    isFloating: seconds !== undefined && 1000 * Number(seconds) <= FLOATING_LIFETIME_MS_MAX,
    isTemporary: flags!.includes(' temporary '),
  }));
}
