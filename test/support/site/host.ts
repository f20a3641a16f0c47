// One host of a site (see index.ts). A test uses it to change the host's network and name
// resolution, to start its agent, and to see what the agent reports.

import { rmSync, writeFileSync } from 'node:fs';
import { vi } from 'vitest';
import type { EventTypeJson } from '../../../src/api-types.ts';
import type { AgentProcess, Fleet } from '../agents/fleet.ts';
import { command, type LiftFault, type Netlab } from '../netlab/index.ts';

/** The address of the site's router, which is also each host's default name server. */
export const ROUTER_IP = '10.77.0.254';

/** What all hosts of a site share: the network, the agents' processes and the cluster's key. */
interface SiteResources {
  readonly net: Netlab;
  readonly fleet: Fleet;
  readonly keyFile: string;
}

/** The agent's flags without their dashes, such as `{ role: 'member' }`. */
export type Settings = Readonly<Record<string, string>>;

export class Host {
  readonly site: SiteResources;
  /** The host's number in the `Netlab`. */
  readonly number: number;
  readonly stateDir: string;
  /** The address at which other hosts reach this one. Tests expect the agent to advertise it. */
  ip: string;

  // A test may change the next four fields before it starts the agent.
  name: string;
  /** The lines of the host's /etc/hosts. */
  etcHosts = ['127.0.0.1 localhost'];
  nameServers = [ROUTER_IP];
  /**
   * A command prefix for the agent, such as `env` or `prlimit`. The prefix must exec the agent, so
   * that the spawned pid is the agent's own.
   */
  via: readonly string[] = [];

  #settings: Settings;
  /** Every agent process that this host has started, oldest first. */
  readonly #agents: AgentProcess[] = [];
  /**
   * How many nftables tables we have created. Each rule gets its own table, so that it can be
   * removed separately.
   */
  #tableCount = 0;

  constructor(site: SiteResources, number: number) {
    this.site = site;
    this.number = number;
    this.name = `h${number}`;
    this.ip = site.net.addressOf(number);
    this.stateDir = site.fleet.newStateDir(this.name);
    this.#settings = { join: '10.77.0.1,10.77.0.2,10.77.0.3', 'key-file': site.keyFile };
  }

  /** The agent that was started last. */
  get agent(): AgentProcess {
    const agent = this.#agents.at(-1);
    if (agent === undefined) throw new Error(`${this.name} has never started an agent`);
    return agent;
  }

  /**
   * Starts the agent, and waits until it answers on its socket. The state directory carries over
   * from earlier starts, and so does each setting that `settings` doesn't override.
   */
  async start(settings: Settings = {}): Promise<void> {
    this.launch(settings);
    await this.site.fleet.waitForSocket(this.agent);
  }

  /** Like `start`, but doesn't wait for the agent. Use this if the agent is expected to fail. */
  launch(settings: Settings = {}): void {
    this.#settings = { ...this.#settings, ...settings };
    const flags = Object.entries(this.#settings).map(([flag, value]) => `--${flag}=${value}`);
    const via = [...this.#commandPrefix(), ...this.via];
    const { name, stateDir } = this;
    this.#agents.push(this.site.fleet.launch({ name, stateDir, flags, via, bind: '' }));
  }

  /** Deletes the agent's state directory, as if the host had been reinstalled. */
  wipe(): void {
    rmSync(this.stateDir, { recursive: true });
  }

  /**
   * Runs `quorate WORDS…` on this host, and returns its stdout and stderr, whatever its exit code.
   */
  async quorate(...words: readonly string[]): Promise<string> {
    const via = [...this.#commandPrefix(), 'env', `QUORATE_SOCKET=${this.agent.socketPath}`];
    const { stdout, stderr } = await this.site.fleet.run(words, via);
    return stdout + stderr;
  }

  /**
   * Returns the problems and hints in the agent's status, as text. This asks the API directly,
   * which is cheaper to poll than `quorate status`.
   */
  async problems(): Promise<string> {
    // We retry, because the socket is briefly gone while an agent restarts itself.
    const { problems } = await vi.waitFor(() => this.agent.status(), { timeout: 60_000 });
    return problems.map(({ message, hint }) => `${message}\n${hint}\n`).join('');
  }

  /** Waits for the agent to exit, and returns what it has printed. */
  async outputAtExit(): Promise<string> {
    const { stdout, stderr } = await this.site.fleet.waitForExit(this.agent);
    return stdout + stderr;
  }

  /**
   * Returns how often this host's agents have logged `message`, across restarts. If `member` is
   * given, only lines about that member count.
   */
  countLogged(message: EventTypeJson | 'starting' | 'address-changed', member?: string): number {
    return this.#agents
      .flatMap(({ stdout }) => stdout.split('\n'))
      .filter((line) => line.includes(`"msg":"${message}"`))
      .filter((line) => member === undefined || line.includes(`"member":"${member}"`)).length;
  }

  /**
   * Runs a shell script in this host's network namespace, and returns its stdout. Careful: the host
   * has no file system of its own, so the script can write to the real machine's files.
   */
  run(script: string): Promise<string> {
    return command([...this.site.net.onHost(this.number), 'sh', '-ec', script]);
  }

  /** Removes the IPv4 addresses of eth0. */
  async loseAddress(): Promise<void> {
    await this.run('ip -4 address flush dev eth0');
  }

  /** Replaces the address of eth0 with `ip`, and announces it with ARP, as a DHCP client would. */
  async moveTo(ip: string): Promise<void> {
    this.ip = ip;
    await this.loseAddress();
    await this.run(`echo 1 >/proc/sys/net/ipv4/conf/eth0/arp_notify
      ip link set eth0 down
      ip address add ${ip}/24 dev eth0
      ip link set eth0 up`);
  }

  /** Adds an interface that no other host can reach, such as docker0. */
  async addDeadEnd(device: string, cidr: string): Promise<void> {
    await this.run(`ip link add ${device}-peer type veth peer name ${device}
      ip link set ${device}-peer addrgenmode none up
      ip link set ${device} up
      ip address add ${cidr} dev ${device}`);
  }

  /**
   * Adds an interface to a second network, and points the default route at it. That network doesn't
   * lead to the other hosts.
   */
  async addUplink(): Promise<void> {
    await this.addDeadEnd('wan0', `192.168.${this.number}.2/24`);
    await this.run(`ip route add default via 192.168.${this.number}.1`);
  }

  /** Drops incoming packets that match this nftables expression. */
  drop(match: string): Promise<LiftFault> {
    return this.#addRule('filter hook input priority 0', `${match} drop`);
  }

  /** Redirects incoming packets that match this nftables expression to the address `to` (DNAT). */
  forward(match: string, to: string): Promise<LiftFault> {
    return this.#addRule('nat hook prerouting priority -100', `${match} dnat ip to ${to}`);
  }

  /**
   * Turns this host into a NAT router. Packets that match the nftables expression leave with this
   * host's address as their source.
   */
  async masquerade(match: string, flags = ''): Promise<void> {
    await this.run('echo 1 >/proc/sys/net/ipv4/ip_forward');
    await this.#addRule('nat hook postrouting priority 100', `${match} masquerade ${flags}`);
  }

  async #addRule(chainType: string, rule: string): Promise<LiftFault> {
    const table = `table inet t${this.#tableCount++}`;
    await this.run(`nft '${table} { chain c { type ${chainType}; ${rule}; }; }'`);
    return async () => {
      await this.run(`nft delete ${table}`);
    };
  }

  /**
   * Returns a command prefix that gives a process this host's network and name resolution. The
   * prefix mounts generated files over those in /etc, in a private mount namespace.
   */
  #commandPrefix(): string[] {
    const files = {
      hosts: this.etcHosts,
      'resolv.conf': this.nameServers.map((ip) => `nameserver ${ip}`),
      // Keep lookups away from the real machine's systemd-resolved.
      'nsswitch.conf': ['hosts: files dns'],
    };
    const mounts = Object.entries(files).map(([name, lines]) => {
      const path = this.site.fleet.newPath(name);
      writeFileSync(path, `${lines.join('\n')}\n`);
      return `mount --bind '${path}' /etc/${name}`;
    });
    const script = [...mounts, 'exec "$@"'].join('\n');
    return [...this.site.net.onHost(this.number), 'unshare', '--mount', 'sh', '-ec', script, 'sh'];
  }
}
