// A cluster of real agents, each in its own network namespace, for tests of real faults. `Hosts`
// combines three helpers:
//
// - `net` is the network (netlab/netlab.ts), on which the caller injects faults.
// - `fleet` runs the agents (fleet.ts).
// - `workers` records when each *worker* starts and ends (worker-watch.ts). A worker is a dummy
//   command that runs under `quorate run`.
//
// The times of workers and of the agents' events are on the same clock, so the caller can compare
// them. Tests usually get a cluster from `newHosts` in host-tests.ts.

import { join } from 'node:path';
import type { EventTypeJson } from '../../../src/api-types.ts';
import { replaceFile } from '../../../src/base/text-file.ts';
import { command, Netlab } from '../netlab/index.ts';
import { root } from '../root.ts';
import { type ReportedEvent, watchEvents } from './event-watch.ts';
import { type AgentProcess, Fleet, type FleetOptions, type QuorateProcess } from './fleet.ts';
import { SmallDisk } from './small-disk.ts';
import { WorkerWatch } from './worker-watch.ts';

const PORT = 7946;
const CHILDREN_DIR = join(root, 'test/support/children');

export interface Host {
  /** The host's number in the network, counting from 1. */
  readonly number: number;
  readonly name: string;
  /** The host's current agent, which each restart replaces. */
  agent: AgentProcess;
  /**
   * The host's private disk, and the file that holds its clock's offset in hours. This is null
   * without `hasOwnDiskAndClock`.
   */
  readonly hardware: { readonly disk: SmallDisk; readonly clockFile: string } | null;
}

/**
 * What a worker needs in order to run: its host must be the leader, be quorate, or hold the lock
 * named `job`.
 */
export type Need = 'leader' | 'quorate' | 'lock';

export interface HostsOptions extends FleetOptions {
  /** Whether each host gets its own disk and wall clock, which a test can then break. */
  readonly hasOwnDiskAndClock?: boolean;
}

export class Hosts {
  readonly net: Netlab;
  readonly fleet: Fleet;
  readonly workers: WorkerWatch;
  readonly hosts: Host[] = [];
  /**
   * The events that `collectEvents` has received from all the agents. A restarted agent sends its
   * stored events again, so an event can appear more than once.
   */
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
    for (const { hardware } of this.hosts) await hardware?.disk.close();
    await this.net.close();
  }

  host(number: number): Host {
    const host = this.hosts[number - 1];
    if (host === undefined) {
      throw new Error(`there is no host ${number}; there are ${this.hosts.length}`);
    }
    return host;
  }

  withNumbers(numbers: readonly number[]): Host[] {
    return numbers.map((number) => this.host(number));
  }

  /**
   * Starts a worker under `quorate run`. The worker is named after its host: "n1", or "n1 job" if
   * it needs the lock. `isOnce` passes --once, so that it runs for a single lease. `isStubborn`
   * makes it ignore SIGTERM.
   */
  startWorker(
    host: Host,
    need: Need,
    { isOnce = true, isStubborn }: { readonly isOnce?: boolean; readonly isStubborn: boolean },
  ): QuorateProcess {
    const onceFlag = isOnce ? ['--once'] : [];
    const [name, needFlags] =
      need === 'lock' ? [`${host.name} job`, ['--lock', 'job']] : [host.name, [`--${need}`]];
    const workerCommand = this.workers.command(name, isStubborn);
    return this.fleet.startCommand(
      ['run', ...onceFlag, ...needFlags, '--socket', host.agent.socketPath, '--', ...workerCommand],
      this.net.onHost(host.number),
    );
  }

  /**
   * Erases a stopped host's disk. The host will then start with the key file that all hosts share,
   * which still has the original key. After a key rotation, the other agents would refuse that key.
   * So we first copy the host's current key to the shared file, as an operator would.
   */
  wipe({ agent, hardware }: Host): void {
    replaceFile(this.#keyFile, hardware!.disk.read(join(agent.stateDir, 'key')));
    hardware!.disk.wipe();
  }

  /**
   * Restarts this host's agent with the same state directory and socket, and collects its events.
   */
  async startAgain(host: Host, bind = host.agent.bind): Promise<void> {
    this.launchAgain(host, bind);
    await this.collectEvents(host);
  }

  /** Like `startAgain`, but neither waits for the agent nor collects its events. */
  launchAgain(host: Host, bind = host.agent.bind): void {
    const { stateDir, socketPath } = host.agent;
    const via = this.#commandPrefixOf(host.number, host.hardware);
    host.agent = this.fleet.launch({
      name: host.name,
      flags: this.#flags(),
      bind,
      stateDir,
      socketPath,
      via,
    });
  }

  /** Waits until the host's agent answers, and then streams its events into `events`. */
  async collectEvents(host: Host): Promise<void> {
    await this.fleet.waitForSocket(host.agent);
    await watchEvents(host.agent, this.events);
  }

  /** Floods `to` with enough invalid datagrams to fill its socket buffer while it's paused. */
  async fillSocketBuffer(to: Host, from: Host): Promise<void> {
    const { net } = this;
    await command([
      ...net.onHost(from.number),
      process.execPath,
      join(CHILDREN_DIR, 'flood.mjs'),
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
        () => this.workers.findRunning(name) !== undefined,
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

  /** Returns the host's first event of this type after `sinceMs`, a time from `sharedNowMs`. */
  firstEvent({ name }: Host, sinceMs: number, type: EventTypeJson): ReportedEvent | undefined {
    return this.events.find(
      ({ host, event, earliestMs }) => host === name && earliestMs > sinceMs && event.type === type,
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
      const hardware = this.#options.hasOwnDiskAndClock
        ? { disk: await SmallDisk.open(), clockFile: this.fleet.newPath(`clock-${number}`) }
        : null;
      const agent = this.fleet.launch({
        name,
        flags: this.#flags(),
        bind: `${this.net.addressOf(number)}:${PORT}`,
        via: this.#commandPrefixOf(number, hardware),
        ...(hardware !== null && { stateDir: `${hardware.disk.path}/state` }),
      });
      this.hosts.push({ number, name, agent, hardware });
    }
    // Wait before we collect events. While the hosts are starting, an agent may abandon a newly
    // formed cluster for another one. The agent restarts to do so, which would end its event
    // stream.
    await this.fleet.waitUntilSettled(this.hosts.map(({ agent }) => agent));
    for (const host of this.hosts) await this.collectEvents(host);
  }

  /**
   * Returns the command prefix that runs a process on this host, with its disk and clock if any.
   */
  #commandPrefixOf(number: number, hardware: Host['hardware']): readonly string[] {
    const onHost = this.net.onHost(number);
    if (hardware === null) return onHost;
    const clockEnv = [
      `NODE_OPTIONS=--require="${join(CHILDREN_DIR, 'clock.cjs')}"`,
      `CLOCK_FILE=${hardware.clockFile}`,
    ];
    return [...hardware.disk.commandPrefix, ...onHost, 'env', ...clockEnv];
  }

  /**
   * Returns the flags that every agent gets. `--join` lists the first three hosts, so that an agent
   * can still join while one of them is down.
   */
  #flags(): string[] {
    const seeds = [1, 2, 3]
      .filter((number) => number <= this.net.hostCount)
      .map((number) => `${this.net.addressOf(number)}:${PORT}`);
    return ['--join', seeds.join(','), '--key-file', this.#keyFile];
  }
}
