// Reads the state of an IPv6 address from /proc, since `os.networkInterfaces()` doesn't report it.

import { SocketAddress } from 'node:net';
import { readText } from './text-file.ts';

/** From linux/if_addr.h. */
const IFA_F_TENTATIVE = 0x40;

export interface Ipv6State {
  /** Whether the address has yet to pass duplicate address detection. Until then, `bind` fails. */
  readonly isTentative: boolean;
}

/**
 * Returns the state of `ip`, which must be in canonical form. Returns null if the device lacks this
 * address, or if this isn't Linux.
 */
export function ipv6StateOf(ip: string, device: string): Ipv6State | null {
  for (const line of readText('/proc/net/if_inet6').split('\n')) {
    const [hex = '', , , , flagsHex = '', name] = line.split(/\s+/);
    if (name !== device) continue;
    const address = hex.replace(/.{4}(?!$)/g, '$&:');
    if (new SocketAddress({ address, family: 'ipv6' }).address !== ip) continue;
    const flags = Number.parseInt(flagsHex, 16);
    return { isTentative: (flags & IFA_F_TENTATIVE) !== 0 };
  }
  return null;
}
