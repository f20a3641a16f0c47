// Announces an IPv6 address with an unsolicited neighbor advertisement (RFC 4861, 7.2.6), so that
// the neighbors learn which host has it now.
//
// We use Perl, because Node has no raw sockets and `ndptool` can't set the router flag. If a
// gateway announced its address without that flag, the neighbors would conclude that it is no
// longer a router, and delete their routes through it.

import { join } from 'node:path';
import { type PerlInvocation, perlInvocation } from '../../base/perl.ts';
import { readText } from '../../base/text-file.ts';
import { LINKS } from '../systemd/paths.ts';
import type { FloatingAddress } from './parse-address.ts';

const FLAGS = { router: 0x80, override: 0x20 };

/**
 * Sends the advertisement (ICMPv6 type 136) to all nodes on the link, with our MAC address in
 * option 2. The kernel adds the checksum.
 */
const SCRIPT = `
  use Socket qw(:all);
  my ($ip, $flags, $mac, $index) = @ARGV;
  socket my $socket, AF_INET6, SOCK_RAW, IPPROTO_ICMPV6 or die "socket: $!\\n";
  setsockopt $socket, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 255;
  my $packet = pack 'C x3 C x3 a16 C C H12', 136, $flags, inet_pton(AF_INET6, $ip), 2, 1, $mac;
  send $socket, $packet, 0, pack_sockaddr_in6(0, inet_pton(AF_INET6, 'ff02::1'), $index);
`;

/** Returns the arguments and environment with which `perl` announces the address. */
export function neighborAdvertisement({ ip, device }: FloatingAddress): PerlInvocation {
  const isRouter = readText(`/proc/sys/net/ipv6/conf/${device}/forwarding`) !== '0';
  return perlInvocation('quorate-announce', SCRIPT, [
    ip,
    String(FLAGS.override | (isRouter ? FLAGS.router : 0)),
    readText(join(LINKS, device, 'address')).replaceAll(':', ''),
    readText(join(LINKS, device, 'ifindex')),
  ]);
}
