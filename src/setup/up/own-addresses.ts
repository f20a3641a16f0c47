// Looks up this host's own IP addresses for `quorate up`.

import { chooseAdvertised, HostResolver, listInterfaces, shortSeed } from '../../agent/index.ts';
import { PORTS } from '../../api-types.ts';
import { OperationalError } from '../../base/errors.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import { isLinkLocalHost, isLoopbackHost, parseEndpoint } from '../../settings/endpoint.ts';

/** Returns the address that the agent would advertise by default, in the form of a seed. */
export async function defaultAdvertisedAddress(): Promise<string> {
  const bound = { host: null, port: PORTS.agent };
  try {
    const resolver = new HostResolver();
    const { address } = await chooseAdvertised({ advertise: null, bound, seeds: [], resolver });
    return shortSeed(address);
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    throw new Failure(
      EXIT.failure,
      `up: ${error.message}`,
      'name the address of this host: quorate up ADDRESS',
    );
  }
}

/** Returns whether the seed is an IP address of this host. Host names aren't resolved. */
export function isOwnAddress(seed: string): boolean {
  const endpoint = parseEndpoint(seed);
  return endpoint.kind === 'address' && listInterfaces().some(({ host }) => host === endpoint.host);
}

/** Returns this host's addresses, except for `advertised`, loopback and link-local ones. */
export function otherAddresses(advertised: string): string[] {
  const hosts = listInterfaces().map(({ host }) => host);
  return [...new Set(hosts)].filter(
    (host) => host !== advertised && !isLoopbackHost(host) && !isLinkLocalHost(host),
  );
}
