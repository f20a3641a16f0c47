// Simulates several hosts on one machine, and network faults between them. A *lab* is a set of
// hosts and a *switch* that connects them. Each host is a network namespace, and the switch is a
// bridge in a namespace of its own. Hosts are numbered from 1. Tests start processes on them with
// `onHost`.
//
// A method such as `split` or `throttle` injects a fault, and returns a function that lifts it.
// Several faults can be active at once. Most are nftables rules on the switch (see rules.ts).
//
// A lab needs root, but leaves the machine's own network alone. If this process is killed, its
// namespaces stay behind. So their names include our pid, from which a later run can tell that they
// are abandoned.

import { randomBytes } from 'node:crypto';
import { type Argv, command, commandSync } from './command.ts';
import {
  type Drop,
  type DropScope,
  dropRules,
  type Noise,
  noiseRules,
  parseCounters,
  portOf,
  type TrafficCount,
  trafficRules,
} from './rules.ts';

/** Matches the name of a lab's namespace, and captures the pid of the process that created it. */
const NAMESPACE_PATTERN = /^quorate-(\d+)-[0-9a-f]{6}-(?:switch|\d+)$/;

/** The packets and bytes that each host has sent since the lab opened. Host 1 is at index 0. */
export interface Traffic {
  readonly sentByHost: readonly { readonly udp: TrafficCount; readonly tcp: TrafficCount }[];
}

/** Lifts one fault, leaving any others in place. */
export type LiftFault = () => Promise<void>;

/**
 * Returns why a lab can't be created on this machine, or null if it can. To find out, it creates a
 * trial namespace and loads rules into it.
 */
export function netlabObstacle(): string | null {
  if (process.platform !== 'linux') {
    return `network namespaces are Linux's, and this is ${process.platform}`;
  }
  if (process.getuid?.() !== 0) return 'only root can create them';
  const trialPrefix = newNamePrefix();
  const name = `${trialPrefix}-switch`;
  const added = commandSync(['ip', 'netns', 'add', name]);
  if (!added.isSuccess) return `ip netns add does not work here (${added.problem})`;
  const rulesLoaded = commandSync(
    ['ip', 'netns', 'exec', name, 'nft', '-f', '-'],
    `${dropRules([])}${trafficRules(1)}`,
  );
  commandSync(['ip', 'netns', 'del', name]);
  return rulesLoaded.isSuccess
    ? null
    : `nft does not work here; Debian's package is nftables (${rulesLoaded.problem})`;
}

export class Netlab {
  readonly hostCount: number;
  /** The start of the names of this lab's namespaces. */
  readonly #namePrefix: string;
  /** The host numbers that `addContainer` has handed out. */
  readonly #containerNumbers: number[] = [];
  #drops: Drop[] = [];
  #noises: Noise[] = [];
  /** Cleans up if the process exits without having closed the lab. */
  readonly #removeOnExit = (): void => removeNamespaces(this.#allNamespaces());

  private constructor(prefix: string, hostCount: number) {
    this.#namePrefix = prefix;
    this.hostCount = hostCount;
    process.once('exit', this.#removeOnExit);
  }

  /** Creates connected hosts 1 to `hostCount` (at most 250). The caller must close the lab. */
  static async open(hostCount: number): Promise<Netlab> {
    await removeAbandonedLabs();
    const lab = new Netlab(newNamePrefix(), hostCount);
    try {
      await lab.#build();
    } catch (error) {
      await lab.close();
      throw error;
    }
    return lab;
  }

  /** Kills all processes on the hosts, then removes the hosts. */
  async close(): Promise<void> {
    process.off('exit', this.#removeOnExit);
    removeNamespaces(this.#allNamespaces());
  }

  /** Returns the IP address that the host starts with, even after `readdress` has changed it. */
  addressOf(host: number): string {
    return `10.77.0.${host}`;
  }

  /**
   * Returns a command prefix that runs a command on this host, without changing the command's pid.
   * We use `nsenter`, because `ip netns exec` remounts /sys, which would hide the cgroups that
   * `quorate run` needs.
   */
  onHost(host: number): Argv {
    return ['nsenter', `--net=/run/netns/${this.#namespaceOf(host)}`];
  }

  /**
   * Adds a container to this host, and returns a host number for it, to pass to `onHost`. The
   * container is a namespace. Its eth0 is connected to a new interface docker0 on the host.
   */
  async addContainer(host: number): Promise<number> {
    const container = this.hostCount + this.#containerNumbers.length + 1;
    this.#containerNumbers.push(container);
    const name = this.#namespaceOf(container);
    await command(['ip', 'netns', 'add', name]);
    await command(
      ['ip', '-n', this.#namespaceOf(host), '-batch', '-'],
      `link add docker0 up type veth peer name eth0 netns ${name}\n`,
    );
    await command(['ip', '-n', name, '-batch', '-'], 'link set lo up\nlink set eth0 up\n');
    return container;
  }

  /** Partitions the groups from each other. Links within a group stay up. */
  async split(...groups: readonly (readonly number[])[]): Promise<LiftFault> {
    const pairs = groups.flatMap((group, i) =>
      group.flatMap((from) =>
        groups.filter((_, j) => j !== i).flatMap((other) => other.map((to) => [from, to] as const)),
      ),
    );
    return await this.#drop(pairs, 'frames');
  }

  /** Cuts the link between each pair of hosts, in both directions. */
  async cutLinks(pairs: readonly (readonly [number, number])[]): Promise<LiftFault> {
    const bothWays = pairs.flatMap(([one, other]) => [
      [one, other] as const,
      [other, one] as const,
    ]);
    return await this.#drop(bothWays, 'frames');
  }

  /** Drops IPv4 packets from the hosts `from` to the hosts `to`, but not in the other direction. */
  async dropOneWay(from: readonly number[], to: readonly number[]): Promise<LiftFault> {
    return await this.#drop(
      from.flatMap((one) =>
        to.filter((other) => other !== one).map((other) => [one, other] as const),
      ),
      'packets',
    );
  }

  /** Drops all IPv4 packets that the other hosts send to this host. */
  async deafen(host: number): Promise<LiftFault> {
    return await this.dropOneWay(this.#otherHosts(host), [host]);
  }

  /** Drops all IPv4 packets that this host sends to the other hosts. */
  async mute(host: number): Promise<LiftFault> {
    return await this.dropOneWay([host], this.#otherHosts(host));
  }

  /** Randomly drops, corrupts or duplicates packets to a host. */
  async addNoise(noise: Noise): Promise<LiftFault> {
    this.#noises.push(noise);
    await this.#applyNoises();
    return async () => {
      this.#noises = this.#noises.filter((other) => other !== noise);
      await this.#applyNoises();
    };
  }

  /**
   * Limits the rate of traffic to this host, replacing any earlier limit. The switch queues up to a
   * megabyte, which arrives in a burst when the fault is lifted.
   */
  async throttle(host: number, bytesPerSecond: number): Promise<LiftFault> {
    // These are the arguments for tc's token bucket filter. To tc, `bps` means bytes per second.
    const tokenBucket = (rate: number, burst: number): string[] => [
      'tbf',
      'rate',
      `${rate}bps`,
      'burst',
      String(burst),
      'limit',
      '1000000',
    ];
    const device = ['dev', portOf(host), 'root'];
    await this.#runOnSwitch(
      'tc',
      'qdisc',
      'replace',
      ...device,
      ...tokenBucket(bytesPerSecond, 1600),
    );
    return async () => {
      await this.#runOnSwitch(
        'tc',
        'qdisc',
        'replace',
        ...device,
        ...tokenBucket(1_000_000_000, 1_000_000),
      );
    };
  }

  /**
   * Lifts all partitions and cut links, including the one-way ones. Faults from `addNoise`,
   * `throttle` and `unplug` stay in place.
   */
  async heal(): Promise<void> {
    this.#drops = [];
    await this.#applyDrops();
  }

  /** Replaces the host's original address with `address`, as DHCP might. */
  async readdress(host: number, address: string): Promise<void> {
    const lines = [
      `addr del ${this.addressOf(host)}/24 dev eth0`,
      `addr add ${address}/24 dev eth0`,
    ];
    await command(
      ['ip', '-n', this.#namespaceOf(host), '-batch', '-'],
      lines.map((line) => `${line}\n`).join(''),
    );
  }

  /** Disconnects this host from the switch. */
  async unplug(host: number): Promise<LiftFault> {
    await this.#runOnSwitch('ip', 'link', 'set', portOf(host), 'down');
    return async () => {
      await this.#runOnSwitch('ip', 'link', 'set', portOf(host), 'up');
    };
  }

  async traffic(): Promise<Traffic> {
    const bySender = parseCounters(
      await this.#runOnSwitch('nft', '-j', 'list', 'set', 'bridge', 'traffic', 'sent'),
    );
    const sent = (host: number, protocol: string): TrafficCount =>
      bySender.get(`${portOf(host)} ${protocol}`) ?? { packets: 0, bytes: 0 };
    return {
      sentByHost: this.#hosts().map((host) => ({ udp: sent(host, 'udp'), tcp: sent(host, 'tcp') })),
    };
  }

  /**
   * Simulates a power failure. Kills the host's processes, and gives it a fresh network stack and
   * switch port. Added addresses, rules and connections are lost.
   */
  async powerCycle(host: number): Promise<void> {
    // Unplug first, so that the dying connections can't send anything.
    await this.#runOnSwitch('ip', 'link', 'del', portOf(host));
    removeNamespaces([this.#namespaceOf(host)]);
    await this.#connect([host]);
  }

  /** Creates the switch and the hosts. */
  async #build(): Promise<void> {
    const switchName = this.#switchName();
    await command(['ip', 'netns', 'add', switchName]);
    // Turn spanning tree off, so that ports forward immediately. `addrgenmode none` gives an
    // interface no IPv6 address, which avoids IPv6's background traffic.
    const bridgeLines = [
      'link set lo up',
      'link add br0 type bridge stp_state 0 forward_delay 0',
      'link set br0 addrgenmode none up',
    ];
    await command(
      ['ip', '-n', switchName, '-batch', '-'],
      bridgeLines.map((line) => `${line}\n`).join(''),
    );
    await this.#connect(this.#hosts());
    await this.#loadRules(`${dropRules([])}${trafficRules(this.hostCount)}`);
  }

  /**
   * Creates a namespace for each of these hosts, plugs it into the switch, and sets its address.
   */
  async #connect(hosts: readonly number[]): Promise<void> {
    const switchName = this.#switchName();
    const linePerHost = (lineOf: (host: number) => string): string =>
      hosts.map((host) => `${lineOf(host)}\n`).join('');
    await command(
      ['ip', '-batch', '-'],
      linePerHost((host) => `netns add ${this.#namespaceOf(host)}`),
    );
    await command(
      ['ip', '-batch', '-'],
      linePerHost(
        (host) =>
          `link add eth0 netns ${this.#namespaceOf(host)} type veth peer name ${portOf(host)} netns ${switchName}`,
      ),
    );
    await command(
      ['ip', '-n', switchName, '-batch', '-'],
      linePerHost((host) => `link set ${portOf(host)} master br0 addrgenmode none up`),
    );
    for (const host of hosts) {
      const hostLines = [
        `addr add ${this.addressOf(host)}/24 dev eth0`,
        'link set lo up',
        'link set eth0 addrgenmode none up',
      ];
      await command(
        ['ip', '-n', this.#namespaceOf(host), '-batch', '-'],
        hostLines.map((line) => `${line}\n`).join(''),
      );
    }
  }

  /**
   * Drops the traffic from the first host of each pair to the second, until the fault is lifted.
   */
  async #drop(
    pairs: readonly (readonly [from: number, to: number])[],
    lost: DropScope,
  ): Promise<LiftFault> {
    const drops = pairs.map(([from, to]) => ({ from, to, lost }));
    this.#drops.push(...drops);
    await this.#applyDrops();
    return async () => {
      this.#drops = this.#drops.filter((drop) => !drops.includes(drop));
      await this.#applyDrops();
    };
  }

  async #applyNoises(): Promise<void> {
    await this.#loadRules(noiseRules(this.#noises));
  }

  async #applyDrops(): Promise<void> {
    await this.#loadRules(dropRules(this.#drops));
  }

  /** Loads an nftables script into the switch's namespace. */
  async #loadRules(rules: string): Promise<void> {
    await command(['ip', 'netns', 'exec', this.#switchName(), 'nft', '-f', '-'], rules);
  }

  #runOnSwitch(...args: string[]): Promise<string> {
    return command(['ip', 'netns', 'exec', this.#switchName(), ...args]);
  }

  #hosts(): number[] {
    return Array.from({ length: this.hostCount }, (_, i) => i + 1);
  }

  #otherHosts(host: number): number[] {
    return this.#hosts().filter((other) => other !== host);
  }

  #namespaceOf(host: number): string {
    return `${this.#namePrefix}-${host}`;
  }

  #switchName(): string {
    return `${this.#namePrefix}-switch`;
  }

  #allNamespaces(): string[] {
    return [
      ...[...this.#hosts(), ...this.#containerNumbers].map((host) => this.#namespaceOf(host)),
      this.#switchName(),
    ];
  }
}

function newNamePrefix(): string {
  return `quorate-${process.pid}-${randomBytes(3).toString('hex')}`;
}

/**
 * Removes the labs that killed test runs have left behind. A lab is abandoned if the pid in its
 * name no longer exists.
 */
async function removeAbandonedLabs(): Promise<void> {
  const names = (await command(['ip', 'netns', 'list']))
    .split('\n')
    .map((line) => line.split(' ')[0]!);
  removeNamespaces(
    names.filter((name) => hasProcessEnded(Number(NAMESPACE_PATTERN.exec(name)?.[1]))),
  );
}

/**
 * Returns true if no process has this pid. Returns false for NaN, which the caller passes for a
 * namespace that doesn't belong to a lab.
 */
function hasProcessEnded(pid: number): boolean {
  if (Number.isNaN(pid)) return false;
  try {
    process.kill(pid, 0);
    return false;
  } catch {
    return true;
  }
}

/**
 * Kills the processes in these network namespaces, and deletes the namespaces. It is synchronous,
 * so that it can run in an exit handler.
 */
function removeNamespaces(names: readonly string[]): void {
  for (const name of names) {
    const { isSuccess, stdout } = commandSync(['ip', 'netns', 'pids', name]);
    if (!isSuccess) continue;
    for (const pid of stdout.split('\n').filter((line) => line !== '')) killIfRunning(Number(pid));
    commandSync(['ip', 'netns', 'del', name]);
  }
}

function killIfRunning(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has already ended.
  }
}
