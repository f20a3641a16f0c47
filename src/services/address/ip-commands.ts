// The `ip` commands for a floating address. They keep it from affecting the host's own addresses.
//
// In IPv4, two addresses with the same prefix are a primary and a secondary, and Linux deletes the
// secondary along with the primary. After a network restart, the secondary may be the host's own.
// So if the host has an address in the subnet, ours is a /32.
//
// In IPv6, they share the subnet's route, which would expire with our short lifetime. The newest
// address also becomes the source of all outgoing packets, even the agent's. So ours is always a
// deprecated /128, and if it needs a route, it gets a separate one with a low priority.

import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { ipv6StateOf } from '../../base/ipv6-state.ts';
import type { FloatingAddress } from './parse-address.ts';

/** Higher than the defaults of the kernel, NetworkManager and systemd-networkd. */
const ROUTE_METRIC = 2048;

interface Renewal {
  readonly seconds: number;
  /** Whether the host has an address of its own in the same subnet. */
  readonly sharesSubnet: boolean;
  readonly isUsable: boolean;
}

/** Adds the address, or extends its lifetime. */
export function renewalCommands(
  address: FloatingAddress,
  { seconds, sharesSubnet, isUsable }: Renewal,
): string[] {
  const { ip, cidr, device } = address;
  const replace = `address replace ${targetOf(address, sharesSubnet)} valid_lft ${seconds}`;
  if (isIP(ip) === 4) return [`${replace} preferred_lft ${seconds}`];

  const lines = [`${replace} preferred_lft 0 noprefixroute`];
  // The host already knows the way to its own subnets, including the link-local one.
  const needsRoute = !sharesSubnet && !ip.startsWith('fe80:') && !cidr.endsWith('/128');
  if (needsRoute && isUsable) {
    lines.push(
      `route replace ${cidr} dev ${device} src ${ip} metric ${ROUTE_METRIC} expires ${seconds}`,
    );
  }
  return lines;
}

/** An IPv6 route is left to expire, because another service may need it too. */
export function removalCommand(address: FloatingAddress, sharesSubnet: boolean): string {
  return `address delete ${targetOf(address, sharesSubnet)}`;
}

function targetOf({ ip, cidr, device }: FloatingAddress, sharesSubnet: boolean): string {
  if (isIP(ip) === 6) return `${ip}/128 dev ${device}`;
  return `${sharesSubnet ? `${ip}/32` : cidr} dev ${device}`;
}

/** Nothing can use an IPv6 address until duplicate address detection has passed. */
export function isUsableNow({ ip, device }: FloatingAddress): boolean {
  return isIP(ip) === 4 || ipv6StateOf(ip, device)?.isTentative === false;
}

/** Whether the address is on its interface now. */
export function isPresent(address: FloatingAddress): boolean {
  return isListed(address, networkInterfaces());
}

export function isListed(
  { ip, device }: FloatingAddress,
  interfaces: ReturnType<typeof networkInterfaces>,
): boolean {
  return interfaces[device]?.some(({ address }) => address === ip) === true;
}
