// A site's name server and load balancer.

import { existsSync, writeFileSync } from 'node:fs';
import type { Lift } from '../netlab/index.ts';
import { Host } from './host.ts';

export class Router extends Host {
  readonly #zoneFile = this.lab.fleet.path('zone');
  readonly #pidFile = this.lab.fleet.path('dnsmasq.pid');

  /** Replaces the DNS records, so that NAME.test is each host's current address. */
  async serveNames(records: readonly Pick<Host, 'name' | 'ip'>[]): Promise<void> {
    writeFileSync(this.#zoneFile, records.map(({ name, ip }) => `${ip} ${name}.test\n`).join(''));
    // Closing the lab kills the daemon.
    const start = `dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --user=root \
      --log-facility=/dev/null --addn-hosts='${this.#zoneFile}' --pid-file='${this.#pidFile}'`;
    await this.run(existsSync(this.#pidFile) ? `kill -HUP $(cat '${this.#pidFile}')` : start);
  }

  /** Forwards each new connection on port 7946 to a random one of these hosts. */
  async balance(hosts: readonly Host[], protocols = 'tcp, udp'): Promise<Lift> {
    await this.masquerade('ct status dnat');
    return await this.forward(
      `ip daddr ${this.ip} meta l4proto { ${protocols} } th dport 7946`,
      `numgen random mod ${hosts.length} map { ${hosts.map(({ ip }, i) => `${i}: ${ip}`)} }`,
    );
  }
}
