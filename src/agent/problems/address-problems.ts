// Reports hosts that advertise the wrong address. To an operator, such a host looks as if a
// firewall were blocking it, so these problems name the real cause.
// membership/spreading/address-check.ts explains how a host finds out that its address is wrong.

import { settingHint } from '../../base/setting-hint.ts';
import { isMemberAddress } from '../../network/wire/index.ts';
import { type Address, type Diagnosis, hostOf, type NodeView, portOf } from '../../quorum/index.ts';
import type { Problem } from '../context.ts';

/**
 * The maximum number of hosts that we report, since a whole fleet may have made the same mistake.
 */
const REPORTED_HOSTS_MAX = 8;

/**
 * Reports the hosts, possibly including this one, that have found their own address to be wrong.
 */
export function addressProblems({ misaddressed }: Diagnosis): Problem[] {
  // `source` is where the host's packets come from. It arrives by gossip, so validate it.
  return misaddressed
    .filter(({ source }) => isMemberAddress(source))
    .slice(0, REPORTED_HOSTS_MAX)
    .map(({ name, address, source }) => ({
      code: 'address-wrong',
      subject: name,
      ...explainWrongAddress(name, address, source as Address),
    }));
}

/**
 * Reports that we advertise one address, but reach our seeds (the hosts in the `join` setting) from
 * another address, `alternative`.
 */
export function routeProblems({ name, address }: NodeView, alternative: Address | null): Problem[] {
  if (alternative === null) return [];
  const [current, better] = [hostOf(address), hostOf(alternative)];
  return [
    {
      code: 'address-wrong',
      subject: name,
      message: `${name} advertises ${current}, but reaches its seeds from ${better}: it may have chosen its address before a VPN or DHCP was up`,
      hint: `restart ${name} with ${settingHint('advertise', better)}, or with ${settingHint('advertise', current)} if that is right`,
    },
  ];
}

function explainWrongAddress(
  name: string,
  address: Address,
  source: Address,
): Omit<Problem, 'code'> {
  const [host, port] = [hostOf(source), portOf(address)];
  const symptom = `${name} advertises ${address}, where it doesn't answer`;
  if (host !== hostOf(address)) {
    return {
      message: `${symptom}, but its packets come from ${host}`,
      hint:
        `if that address is permanent and all hosts can reach it, start ${name} with ` +
        `${settingHint('advertise', host)}. Behind NAT, also forward port ${port} for UDP and TCP. ` +
        "In a container, use the host's network. If the advertised address is right, check its firewall",
    };
  }
  // The IP address matches, so the packets must come from a port other than the advertised one. NAT
  // normally only changes a port if an old flow still holds that port, so we suspect a stale entry
  // in the kernel's connection tracking (conntrack).
  return {
    message: `${symptom}: NAT there has a stale conntrack entry, or doesn't forward that UDP port`,
    hint:
      `if its container was replaced, run this on ${host}: conntrack -D -p udp --dport ${port}. ` +
      `Otherwise publish ${port}/udp. Using the host's network avoids both`,
  };
}
