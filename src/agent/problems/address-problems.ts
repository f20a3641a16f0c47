// Names the hosts that can't be reached at the address that they advertise. From outside, that looks
// just like a firewall (membership/spreading/address-check.ts).

import { setting } from '../../base/setting.ts';
import { isMemberAddress } from '../../network/wire/index.ts';
import { type Address, type Diagnosis, hostOf, type NodeView, portOf } from '../../quorum/index.ts';
import type { Problem } from '../context.ts';

/** A whole fleet may have the same mistake. */
const NAMED_MAX = 8;

export function addressProblems({ misaddressed }: Diagnosis): Problem[] {
  return misaddressed
    .filter(({ source }) => isMemberAddress(source))
    .slice(0, NAMED_MAX)
    .map(({ name, address, source }) => ({
      code: 'address-wrong',
      subject: name,
      ...explain(name, address, source as Address),
    }));
}

/** Our address works, but `alternative` is the one that leads to the seeds. */
export function routeProblems({ name, address }: NodeView, alternative: Address | null): Problem[] {
  if (alternative === null) return [];
  const [current, better] = [hostOf(address), hostOf(alternative)];
  return [
    {
      code: 'address-wrong',
      subject: name,
      message: `${name} advertises ${current}, but reaches its seeds from ${better}: it may have chosen its address before a VPN or DHCP was up`,
      hint: `restart ${name} with ${setting('advertise', better)}, or with ${setting('advertise', current)} if that is right`,
    },
  ];
}

function explain(name: string, address: Address, source: Address): Omit<Problem, 'code'> {
  const [host, port] = [hostOf(source), portOf(address)];
  const symptom = `${name} advertises ${address}, where it doesn't answer`;
  if (host !== hostOf(address)) {
    return {
      message: `${symptom}, but its packets come from ${host}`,
      hint:
        `if that address is permanent and all hosts can reach it, start ${name} with ` +
        `${setting('advertise', host)}. Behind NAT, also forward port ${port} for UDP and TCP. ` +
        "In a container, use the host's network. If the advertised address is right, check its firewall",
    };
  }
  // NAT keeps the port of an outgoing packet unless some other flow still occupies it.
  return {
    message: `${symptom}: NAT there has a stale conntrack entry, or doesn't forward that UDP port`,
    hint:
      `if its container was replaced, run this on ${host}: conntrack -D -p udp --dport ${port}. ` +
      `Otherwise publish ${port}/udp. Using the host's network avoids both`,
  };
}
