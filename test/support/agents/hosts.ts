// A cluster of real agents, each on its own lab host, with commands under `quorate run`. All events
// are timed on one clock. The caller injects the faults and checks the results.

import { join } from 'node:path';
import type { EventTypeJson } from '../../../src/api-types.ts';
import { replaceFile } from '../../../src/base/text-file.ts';
import { command, Netlab } from '../netlab/index.ts';
import { root } from '../root.ts';
import { type ReportedEvent, watchEvents } from './event-watch.ts';
import { type AgentProcess, Fleet, type FleetOptions, type Running } from './fleet.ts';
import { SmallDisk } from './small-disk.ts';
import { WorkerWatch } from './worker-watch.ts';

const PORT = 7946;
const children = join(root, 'test/support/children');

export interface Host {
  readonly number: number;
  readonly name: string;
  agent: AgentProcess;
  /** The host's private disk, and a file with its clock offset in hours. Needs `canSpoil`. */
  readonly own: { readonly disk: SmallDisk; readonly clockFile: string } | null;
}

/** What a command needs in order to run. `lock` means the lock `job`. */
export type Need = 'leader' | 'quorate' | 'lock';

export interface HostsOptions extends FleetOptions {
  /** Each host has its own disk and clock, which a test can break. */
  readonly canSpoil?: boolean;
}

export class Hosts {
  readonly net: Netlab;
  readonly fleet: Fleet;
  readonly workers: WorkerWatch;
  readonly hosts: Host[] = [];
  /** Every agent's events, across restarts. */
  readonly events: ReportedEvent[] = [];
  readonly #options: HostsOptions;
  readonly #keyFile: string;

  private constructor(net: Netlab, fleet: Fleet, workers: WorkerWatch, options: HostsOptions) {
    this.net = net;
    this.fleet = fleet;
    this.workers = workers;
    this.#options = options;
    this.#keyFile = fleet.newKeyFile();
  }

  /**
   * Creates hosts n1, n2 and so on with an agent on each, and resolves when all are quorate. The
   * caller must close the result.
   */
  static async open(count: number, options: HostsOptions = {}): Promise<Hosts> {
    const net = await Netlab.open(count);
    const fleet = new Fleet(options);
    const opened = new Hosts(net, fleet, await WorkerWatch.open(fleet.directory), options);
    try {
      await opened.#start();
      return opened;
    } catch (error) {
      await opened.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.fleet.close();
    await this.workers.close();
    for (const { own } of this.hosts) await own?.disk.close();
    await this.net.close();
  }

  host(number: number): Host {
    const host = this.hosts[number - 1];
    if (host === undefined) {
      throw new Error(`there is no host ${number}; there are ${this.hosts.length}`);
    }
    return host;
  }

  those(numbers: readonly number[]): Host[] {
    return numbers.map((number) => this.host(number));
  }

  /**
   * Starts `quorate run` on a host, by default for a single lease. The worker is named after the
   * host, followed by the lock if there is one.
   */
  run(
    host: Host,
    need: Need,
    { isOnce = true, isStubborn }: { readonly isOnce?: boolean; readonly isStubborn: boolean },
  ): Running {
    const once = isOnce ? ['--once'] : [];
    const [name, lease] =
      need === 'lock' ? [`${host.name} job`, ['--lock', 'job']] : [host.name, [`--${need}`]];
    const child = this.workers.command(name, isStubborn);
    return this.fleet.begin(
      ['run', ...once, ...lease, '--socket', host.agent.socketPath, '--', ...child],
      this.net.onHost(host.number),
    );
  }

  /**
   * Gives a stopped host an empty disk and, as its operator would, the current key. The first key
   * may have been rotated out since, and the others would then rightly refuse the host.
   */
  wipe({ agent, own }: Host): void {
    replaceFile(this.#keyFile, own!.disk.read(join(agent.stateDir, 'key')));
    own!.disk.wipe();
  }

  /** Restarts this host's agent with the same state directory and socket. */
  async startAgain(host: Host, bind = host.agent.bind): Promise<void> {
    this.launchAgain(host, bind);
    await this.collectEvents(host);
  }

  /** Like `startAgain`, but does not wait. */
  launchAgain(host: Host, bind = host.agent.bind): void {
    const { stateDir, socketPath } = host.agent;
    const via = this.#viaOf(host.number, host.own);
    host.agent = this.fleet.launch({
      name: host.name,
      flags: this.#flags(),
      bind,
      stateDir,
      socketPath,
      via,
    });
  }

  /** Waits until the agent answers, and collects its events from then on. */
  async collectEvents(host: Host): Promise<void> {
    await this.fleet.answers(host.agent);
    await watchEvents(host.agent, this.events);
  }

  /** Floods `to` with more invalid datagrams than a paused process's socket buffer can hold. */
  async fillBuffer(to: Host, from: Host): Promise<void> {
    const { net } = this;
    await command([
      ...net.onHost(from.number),
      process.execPath,
      join(children, 'flood.mjs'),
      net.addressOf(to.number),
      String(PORT),
    ]);
  }

  async waitForQuorate(hosts: readonly Host[]): Promise<void> {
    for (const { agent } of hosts) await agent.untilState('quorate');
  }

  async waitForWorkers(hosts: readonly Host[]): Promise<void> {
    for (const { name } of hosts) {
      await this.fleet.waitFor(
        `a worker runs on ${name}`,
        () => this.workers.living(name) !== undefined,
      );
    }
  }

  /** Waits until all `hosts` agree on a leader other than `former`, and returns it. */
  async waitForLeader(hosts: readonly Host[], former?: Host): Promise<Host> {
    let names: (string | undefined)[] = [];
    await this.fleet.waitFor(
      () =>
        `${hosts.map(({ name }) => name).join(' ')} name one leader; they name ${names.join(' ')}`,
      async () => {
        names = await Promise.all(
          hosts.map(async ({ agent }) => (await agent.status()).leader?.name),
        );
        return (
          names[0] !== undefined &&
          names[0] !== former?.name &&
          names.every((name) => name === names[0])
        );
      },
    );
    return this.hosts.find(({ name }) => name === names[0])!;
  }

  /** The first event of this type that the host reported after `sinceMs`. */
  firstEvent({ name }: Host, sinceMs: number, type: EventTypeJson): ReportedEvent | undefined {
    return this.events.find(
      ({ host, event, latestMs }) => host === name && latestMs > sinceMs && event.type === type,
    );
  }

  async waitForEvent(host: Host, sinceMs: number, type: EventTypeJson): Promise<ReportedEvent> {
    await this.fleet.waitFor(
      `${host.name} reports ${type}`,
      () => this.firstEvent(host, sinceMs, type) !== undefined,
    );
    return this.firstEvent(host, sinceMs, type)!;
  }

  async #start(): Promise<void> {
    for (let number = 1; number <= this.net.hostCount; number++) {
      const name = `n${number}`;
      const own = this.#options.canSpoil
        ? { disk: await SmallDisk.open(), clockFile: this.fleet.path(`clock-${number}`) }
        : null;
      const agent = this.fleet.launch({
        name,
        flags: this.#flags(),
        bind: `${this.net.addressOf(number)}:${PORT}`,
        via: this.#viaOf(number, own),
        ...(own !== null && { stateDir: `${own.disk.path}/state` }),
      });
      this.hosts.push({ number, name, agent, own });
    }
    // Until things settle, an agent may abandon its new cluster for another one. That restarts it,
    // which would end its event stream.
    await this.fleet.settled(this.hosts.map(({ agent }) => agent));
    for (const host of this.hosts) await this.collectEvents(host);
  }

  #viaOf(number: number, own: Host['own']): readonly string[] {
    const onHost = this.net.onHost(number);
    if (own === null) return onHost;
    const clock = [
      `NODE_OPTIONS=--require="${join(children, 'clock.cjs')}"`,
      `CLOCK_FILE=${own.clockFile}`,
    ];
    return [...own.disk.inside, ...onHost, 'env', ...clock];
  }

  /** Every agent gets the first three hosts as seeds, so any one of them may be down. */
  #flags(): string[] {
    const seeds = [1, 2, 3]
      .filter((number) => number <= this.net.hostCount)
      .map((number) => `${this.net.addressOf(number)}:${PORT}`);
    return ['--join', seeds.join(','), '--key-file', this.#keyFile];
  }
}
