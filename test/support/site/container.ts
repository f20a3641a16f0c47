// A container behind NAT, with the network that `docker run -p 7946:7946 -p 7946:7946/udp` would
// set up. In a test, the container takes the place of its host: its agent has the host's name, and
// is reached at the host's address.

import type { LiftFault } from '../netlab/index.ts';
import { Host } from './host.ts';

interface ContainerOptions {
  /** The protocols for which the host forwards port 7946 to the container. The default is both. */
  readonly published?: readonly ('tcp' | 'udp')[];
  /** Whether NAT changes the source port of outgoing packets. */
  readonly hasRandomPorts?: boolean;
}

export class Container extends Host {
  readonly #host: Host;
  readonly #publishedProtocols: readonly string[];
  /** The functions that remove the host's current port forwarding rules. */
  readonly #forwardingRemovers: LiftFault[] = [];

  private constructor(host: Host, number: number, published: readonly string[]) {
    super(host.site, number);
    this.name = host.name;
    this.ip = host.ip;
    this.#host = host;
    this.#publishedProtocols = published;
  }

  /** Creates a container on `host`, without starting its agent. */
  static async on(host: Host, options: ContainerOptions = {}): Promise<Container> {
    const { published = ['tcp', 'udp'], hasRandomPorts = false } = options;
    const container = new Container(host, await host.site.net.addContainer(host.number), published);
    await host.run('ip address add 172.17.0.1/16 dev docker0');
    await host.masquerade('ip saddr 172.17.0.0/16', hasRandomPorts ? 'random' : '');
    await container.#attach('172.17.0.2');
    return container;
  }

  /**
   * Simulates recreating the container with the same volume. The agent restarts with its old state,
   * but at another internal address.
   */
  async replace(): Promise<void> {
    await this.agent.stop();
    await this.#attach('172.17.0.3');
    await this.start();
  }

  /** Gives the container this internal address, and points the published ports at it. */
  async #attach(internalIp: string): Promise<void> {
    await this.loseAddress();
    await this.run(`ip address add ${internalIp}/16 dev eth0; ip route add default via 172.17.0.1`);
    for (const lift of this.#forwardingRemovers.splice(0)) await lift();
    for (const protocol of this.#publishedProtocols) {
      const match = `ip daddr ${this.ip} ${protocol} dport 7946`;
      this.#forwardingRemovers.push(await this.#host.forward(match, internalIp));
    }
  }
}
