// Parses the output of `ip -o address show`, which has more detail than `os.networkInterfaces()`.

import { PROFILES } from './pure/timings.ts';

/**
 * The maximum lifetime (`valid_lft`) of a service's IP address. Such an address is called
 * *floating*, because it moves from host to host with the service. We add it with a lifetime that
 * ends at about the same time as the lease, so that the kernel removes it even if we can't.
 */
export const FLOATING_LIFETIME_MS_MAX = PROFILES.wan.failMs;

export interface ListedAddress {
  readonly ip: string;
  /**
   * Whether the address belongs to a service. We assume so if it expires within
   * FLOATING_LIFETIME_MS_MAX, because an address from DHCP normally lasts much longer.
   */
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
