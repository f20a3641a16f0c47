// Builds the `ip` commands for a floating address, which moves from host to host with its service.
// The commands must not affect the host's permanent addresses.
//
// In IPv4, deleting the first address in a subnet also deletes the later ones. After a network
// restart, the floating address may be the first, and removing it would delete the permanent one.
// So if the host has an address in the subnet, we add the floating address as a /32.
//
// In IPv6, the addresses in a subnet share one route, which would expire with the floating
// address's short lifetime. So we always add a /128, with a separate low-priority route if needed.
// We also mark the address as deprecated. Otherwise, as the newest address, it would become the
// source of outgoing packets, even the agent's.

import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { ipv6StateOf } from '../../base/ipv6-state.ts';
import type { FloatingAddress } from './parse-address.ts';

/**
 * Our route's metric. It is higher than the defaults of the kernel, NetworkManager and
 * systemd-networkd, so their routes win.
 */
const ROUTE_METRIC = 2048;

interface Renewal {
  readonly seconds: number;
  /** Whether the host has an address of its own in the same subnet. */
  readonly sharesSubnet: boolean;
  readonly isUsable: boolean;
}

/** Returns the commands that add the address, or extend its lifetime. */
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

/**
 * Returns the command that removes the address. Its IPv6 route is left to expire, because another
 * service may need that route too.
 */
export function removalCommand(address: FloatingAddress, sharesSubnet: boolean): string {
  return `address delete ${targetOf(address, sharesSubnet)}`;
}

function targetOf({ ip, cidr, device }: FloatingAddress, sharesSubnet: boolean): string {
  if (isIP(ip) === 6) return `${ip}/128 dev ${device}`;
  return `${sharesSubnet ? `${ip}/32` : cidr} dev ${device}`;
}

/**
 * Whether programs can use the address. An IPv6 address must first pass duplicate address
 * detection.
 */
export function isUsableNow({ ip, device }: FloatingAddress): boolean {
  return isIP(ip) === 4 || ipv6StateOf(ip, device)?.isTentative === false;
}

/** Whether the address is on its interface now. */
export function isPresent(address: FloatingAddress): boolean {
  return isListed(address, networkInterfaces());
}

/** Like `isPresent`, but uses a list of interfaces that the caller has already read. */
export function isListed(
  { ip, device }: FloatingAddress,
  interfaces: ReturnType<typeof networkInterfaces>,
): boolean {
  return interfaces[device]?.some(({ address }) => address === ip) === true;
}
