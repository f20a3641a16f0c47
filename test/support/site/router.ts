// The router of a site (see index.ts): a host without an agent, which can act as the other hosts'
// name server and as a load balancer in front of them.

import { existsSync, writeFileSync } from 'node:fs';
import type { LiftFault } from '../netlab/index.ts';
import { Host } from './host.ts';

export class Router extends Host {
  readonly #zoneFile = this.site.fleet.newPath('zone');
  readonly #pidFile = this.site.fleet.newPath('dnsmasq.pid');

  /**
   * Makes `NAME.test` resolve to each record's `ip`, replacing all earlier records. The first call
   * starts dnsmasq, and later calls make it reload.
   */
  async serveNames(records: readonly Pick<Host, 'name' | 'ip'>[]): Promise<void> {
    writeFileSync(this.#zoneFile, records.map(({ name, ip }) => `${ip} ${name}.test\n`).join(''));
    // We needn't stop dnsmasq, because `Netlab.close` kills all processes on the hosts.
    const startCommand = `dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --user=root \
      --log-facility=/dev/null --addn-hosts='${this.#zoneFile}' --pid-file='${this.#pidFile}'`;
    await this.run(
      existsSync(this.#pidFile) ? `kill -HUP $(cat '${this.#pidFile}')` : startCommand,
    );
  }

  /** Forwards each new connection on port 7946 to a random one of these hosts. */
  async balance(hosts: readonly Host[], protocols = 'tcp, udp'): Promise<LiftFault> {
    await this.masquerade('ct status dnat');
    return await this.forward(
      `ip daddr ${this.ip} meta l4proto { ${protocols} } th dport 7946`,
      `numgen random mod ${hosts.length} map { ${hosts.map(({ ip }, i) => `${i}: ${ip}`)} }`,
    );
  }
}
