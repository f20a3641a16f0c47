// Parses the output of `ip -o address show`, which has more detail than `os.networkInterfaces()`.

import { PROFILES } from './pure/timings.ts';

/**
 * The longest lifetime that a *floating* address can have. Such an address belongs to a service,
 * moves with it from host to host, and expires along with the lease.
 */
export const FLOATING_LIFETIME_MS_MAX = PROFILES.wan.failMs;

export interface ListedAddress {
  readonly ip: string;
  /**
   * Whether it belongs to a service. DHCP addresses expire too, so only a short lifetime counts.
   */
  readonly isFloating: boolean;
  /** Whether it is an IPv6 privacy address, which the kernel replaces every day. */
  readonly isTemporary: boolean;
}

export function addressesIn(output: string): ListedAddress[] {
  const lines = [...output.matchAll(/ inet6? ([^\s/]+)(.*) valid_lft (?:forever|(\d+)sec)/g)];
  return lines.map(([, ip, flags, seconds]) => ({
    ip: ip!,
    isFloating: seconds !== undefined && 1000 * Number(seconds) <= FLOATING_LIFETIME_MS_MAX,
    isTemporary: flags!.includes(' temporary '),
  }));
}
