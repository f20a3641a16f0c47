// Tests whether packets reach the IP addresses of services, for `quorate doctor`.
//
// A host that takes over such an address announces it on the local network. Most clouds ignore the
// announcement, and then no client can reach the address. The service's health check can't notice
// that, because it runs on the host that has the address.

import { once } from 'node:events';
import { BlockList, connect, isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { StatusJson } from '../../api-types.ts';
import { errnoOf } from '../../base/errors.ts';
import { type Address, portOf } from '../../base/pure/ids.ts';
import type { AgentClient } from '../../cli/find-agent.ts';
import { isLinkLocalHost } from '../../settings/endpoint.ts';
import type { Finding } from './finding.ts';

/**
 * We connect to these ports in addition to the agent's port, because a firewall may block the
 * agent's port on a public address.
 */
const WEB_PORTS = [80, 443];
const CONNECT_TIMEOUT_MS = 3000;
const UNREACHABLE_HINT =
  'in a cloud, the provider has to route it (quorate help recipes). ' +
  'Otherwise, check the switch and the firewalls';

/**
 * Returns a finding for each address of a running service. We only test an address if this host is
 * a *standby* for the service: another host that could take it over. Otherwise, the finding names a
 * standby on which to run the test.
 *
 * We skip services without a standby, and all services if this host isn't quorate.
 */
export async function checkServiceAddresses(
  agent: AgentClient,
  self: StatusJson,
): Promise<Finding[]> {
  if (self.state !== 'quorate') return [];
  const { services } = await agent.requestJson('GET', '/v1/cluster');
  const ports = [portOf(self.address as Address), ...WEB_PORTS];
  const findings = services.flatMap(({ name, state, host, addresses, canRunOn }) => {
    if (state !== 'running' || host === null || canRunOn.length === 0) return [];
    return addresses.map(async (ip): Promise<Finding> => {
      const finding = (text: string, next = ''): Finding => ({
        host,
        subject: 'address',
        text: `${ip} of the service ${name} ${text}`,
        next,
      });
      if (!canRunOn.includes(self.name)) {
        return finding(`is not tested: run this on ${canRunOn[0]}`);
      }
      const answers = await Promise.all(ports.map((port) => isReachable(ip, port)));
      if (answers.includes(true)) return finding(`answers ${self.name}`);
      return isInOwnSubnet(ip)
        ? finding(
            `does not answer ${self.name} on any of the ports ${ports.join(', ')}`,
            UNREACHABLE_HINT,
          )
        : finding(`does not answer ${self.name}, which is in another subnet: try it from a client`);
    });
  });
  return Promise.all(findings);
}

/**
 * Returns true if one of this host's interfaces is in the same subnet as `ip`. From outside that
 * subnet, we may get no answer even though clients do. For example, a standby gateway often has no
 * address on the external network.
 */
function isInOwnSubnet(ip: string): boolean {
  const familyOf = (host: string) => (isIP(host) === 6 ? 'ipv6' : 'ipv4');
  const subnets = new BlockList();
  for (const { address, cidr } of Object.values(networkInterfaces()).flatMap(
    (addresses = []) => addresses,
  )) {
    if (cidr !== null && !isLinkLocalHost(address)) {
      subnets.addSubnet(address, Number(cidr.split('/')[1]), familyOf(address));
    }
  }
  return subnets.check(ip, familyOf(ip));
}

/** Returns true if a TCP connection is accepted or refused. Either proves that packets arrive. */
async function isReachable(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port, signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) });
  try {
    await once(socket, 'connect');
    return true;
  } catch (error) {
    return errnoOf(error) === 'ECONNREFUSED';
  } finally {
    socket.destroy();
  }
}
