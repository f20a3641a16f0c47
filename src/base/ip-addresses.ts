// Reads the output of `ip -o address show`, which knows more than `os.networkInterfaces()`.

import { PROFILES } from './pure/timings.ts';

/** An address that outlasts this isn't a service's. */
export const LIFETIME_MS_MAX = PROFILES.wan.failMs;

export interface ListedAddress {
  readonly ip: string;
  /** It's a service's. Only the lifetime tells, since those from DHCP aren't permanent either. */
  readonly isFloating: boolean;
  /** It's an IPv6 privacy address, which the kernel replaces every day. */
  readonly isTemporary: boolean;
}

export function addressesIn(output: string): ListedAddress[] {
  const lines = [...output.matchAll(/ inet6? ([^\s/]+)(.*) valid_lft (?:forever|(\d+)sec)/g)];
  return lines.map(([, ip, flags, seconds]) => ({
    ip: ip!,
    isFloating: seconds !== undefined && 1000 * Number(seconds) <= LIFETIME_MS_MAX,
    isTemporary: flags!.includes(' temporary '),
  }));
}
