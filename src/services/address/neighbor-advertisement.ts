// Announces an IPv6 address with an unsolicited neighbor advertisement (RFC 4861, 7.2.6).
//
// If a gateway announced its address without the router flag, its neighbors would delete their
// routes through it. `ndptool` can't set that flag, and Node has no raw sockets, so we use Perl.

import { join } from 'node:path';
import { type PerlInvocation, perlInvocation } from '../../base/perl.ts';
import { readText } from '../../base/text-file.ts';
import { LINKS } from '../systemd/paths.ts';
import type { FloatingAddress } from './parse-address.ts';

const FLAGS = { router: 0x80, override: 0x20 };

/** The packet has type 136, and option 2 holds our MAC address. The kernel adds the checksum. */
const SCRIPT = `
  use Socket qw(:all);
  my ($ip, $flags, $mac, $index) = @ARGV;
  socket my $socket, AF_INET6, SOCK_RAW, IPPROTO_ICMPV6 or die "socket: $!\\n";
  setsockopt $socket, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 255;
  my $packet = pack 'C x3 C x3 a16 C C H12', 136, $flags, inet_pton(AF_INET6, $ip), 2, 1, $mac;
  send $socket, $packet, 0, pack_sockaddr_in6(0, inet_pton(AF_INET6, 'ff02::1'), $index);
`;

export function neighborAdvertisement({ ip, device }: FloatingAddress): PerlInvocation {
  const isRouter = readText(`/proc/sys/net/ipv6/conf/${device}/forwarding`) !== '0';
  return perlInvocation('quorate-announce', SCRIPT, [
    ip,
    String(FLAGS.override | (isRouter ? FLAGS.router : 0)),
    readText(join(LINKS, device, 'address')).replaceAll(':', ''),
    readText(join(LINKS, device, 'ifindex')),
  ]);
}
