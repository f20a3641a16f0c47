// Converts addresses between the form that sockets use and the canonical text that the rest of the program uses.
// A dual-stack socket reports IPv4 peers as ::ffff:1.2.3.4. Outside this folder they are 1.2.3.4.

import { isIPv4, SocketAddress } from 'node:net';
import { type Address, formatAddress } from '../core/ids.ts';

const MAPPED = '::ffff:';

/** For addresses from the operating system: canonical except for IPv4-mapped ones. */
export function fromSocket(host: string, port: number): Address {
  return formatAddress(isMapped(host) ? host.slice(MAPPED.length) : host, port);
}

/** For addresses from users, files and resolvers. Returns null if it is not an IP address with a valid port. */
export function canonicalAddress(host: string, port: number): Address | null {
  if (!Number.isInteger(port) || port < 0 || port > 65_535) return null;
  if (isIPv4(host)) return formatAddress(host, port);
  const printed = canonicalIPv6(host);
  return printed === null ? null : fromSocket(printed, port);
}

/** Does not use net.isIPv6, because compiling its regular expression adds 5 ms to the start of an agent. */
function canonicalIPv6(host: string): string | null {
  // SocketAddress does not accept a zone (fe80::1%eth0).
  const zoneAt = host.indexOf('%');
  const bare = zoneAt < 0 ? host : host.slice(0, zoneAt);
  const zone = zoneAt < 0 ? '' : host.slice(zoneAt);
  // SocketAddress ignores everything after a NUL byte, so such input is rejected here.
  if (!/^[\dA-Fa-f:.]*:[\dA-Fa-f:.]*$/.test(bare) || !/^(%[\dA-Za-z.:-]+)?$/.test(zone)) return null;
  try {
    return new SocketAddress({ address: bare, family: 'ipv6' }).address + zone;
  } catch {
    return null;
  }
}

/** For dual-stack and IPv6 sockets. A socket that only supports IPv6 reports an error for a mapped address. */
export function toIPv6Socket(host: string): string {
  return host.includes(':') ? host : MAPPED + host;
}

function isMapped(host: string): boolean {
  return host.startsWith(MAPPED) && host.includes('.');
}
