// A cluster of real agents, each on its own host of a lab, with commands under `quorate run`. All events have times on the same clock. The
// caller decides about faults, and checks the results.

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type AgentProcess, Fleet, type FleetOptions, type Running } from './agents.ts';
import { EventWatch, type Stamped } from './event-watch.ts';
import { command, Netlab } from './netlab/index.ts';
import { sharedNowMs } from './one-clock.ts';
import { SmallDisk } from './small-disk.ts';
import { type Life, WorkerWatch } from './worker-watch.ts';

const PORT = 7946;
/** Many agents on a small machine need some time. */
const GENESIS_PATIENCE_MS = 60_000;
const children = join(import.meta.dirname, '..', '..', 'test', 'support', 'children');

export interface Host {
  readonly number: number;
  readonly name: string;
  agent: AgentProcess;
  events: EventWatch;
  /** The directory with the state of its agent, and a file that contains the error of its clock in hours. Null for normal hosts. */
  readonly own: { readonly disk: SmallDisk; readonly clockFile: string } | null;
}

/** `lock`: the lock `job`. */
export type Need = 'leader' | 'quorate' | 'lock';

export interface HostsOptions extends FleetOptions {
  /** Each host has its own disk and clock, which a test can break. */
  readonly canSpoil?: boolean;
  /** Called for each event of each agent, also after a restart. */
  readonly onEvent?: (host: string, stamped: Stamped) => void;
}

export class Hosts {
  readonly net: Netlab;
  readonly fleet: Fleet;
  readonly workers: WorkerWatch;
  readonly hosts: Host[] = [];
  readonly #options: HostsOptions;
  readonly #keyFlags: readonly string[];

  private constructor(net: Netlab, fleet: Fleet, workers: WorkerWatch, options: HostsOptions) {
    this.net = net;
    this.fleet = fleet;
    this.workers = workers;
    this.#options = options;
    const keyFile = fleet.path('key');
    writeFileSync(keyFile, randomBytes(32).toString('base64'), { mode: 0o600 });
    this.#keyFlags = ['--key-file', keyFile];
  }

  /** Hosts n1, n2 and so on, with an agent on each. Resolves when all are quorate. The caller must close it. */
  static async open(count: number, options: HostsOptions): Promise<Hosts> {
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
    for (const { events } of this.hosts) events.close();
    await this.fleet.close();
    await this.workers.close();
    for (const { own } of this.hosts) await own?.disk.close();
    await this.net.close();
  }

  host(number: number): Host {
    const host = this.hosts[number - 1];
    if (host === undefined) throw new Error(`there is no host ${number}; there are ${this.hosts.length}`);
    return host;
  }

  those(numbers: readonly number[]): Host[] {
    return numbers.map((number) => this.host(number));
  }

  /** Starts `quorate run` on a host, by default for one lease. The name of its worker is that of the host, followed by that of the lock. */
  run(host: Host, need: Need, { isOnce = true, isStubborn }: { readonly isOnce?: boolean; readonly isStubborn: boolean }): Running {
    const once = isOnce ? ['--once'] : [];
    const [name, lease] = need === 'lock' ? [`${host.name} job`, ['--lock', 'job']] : [host.name, [`--${need}`]];
    const child = this.workers.command(name, isStubborn);
    return this.fleet.begin(['run', ...once, ...lease, '--socket', host.agent.socketPath, '--', ...child], this.net.onHost(host.number));
  }

  /** Runs a command on this host, as an operator would. */
  type(host: Host, ...words: string[]): Running {
    return this.fleet.begin([...words, '--socket', host.agent.socketPath], this.net.onHost(host.number));
  }

  /** Restarts the agent of this host with the same state directory and socket. */
  async startAgain(host: Host, bind = host.agent.bind): Promise<void> {
    this.launchAgain(host, bind);
    await this.follow(host);
  }

  /** Like `startAgain`, but does not wait. */
  launchAgain(host: Host, bind = host.agent.bind): void {
    host.events.close();
    const { stateDir, socketPath } = host.agent;
    const via = this.#viaOf(host.number, host.own);
    host.agent = this.fleet.launch({ name: host.name, flags: this.#flags(), bind, stateDir, socketPath, via });
  }

  /** Waits until the agent answers, and collects its events from then on. */
  async follow(host: Host): Promise<void> {
    await this.fleet.answers(host.agent);
    host.events = await this.#watch(host.agent);
  }

  /** Sends more invalid datagrams from another host than the buffer of a paused process can store. */
  async fillBuffer(to: Host, from: Host): Promise<void> {
    const { net } = this;
    await command([...net.onHost(from.number), process.execPath, join(children, 'flood.mjs'), net.addressOf(to.number), String(PORT)]);
  }

  async waitForQuorate(hosts: readonly Pick<Host, 'name' | 'agent'>[], timeoutMs?: number): Promise<void> {
    for (const { name, agent } of hosts) {
      await this.fleet.waitFor(`${name} is quorate`, async () => (await agent.get('/v1/quorum')).status === 200, timeoutMs);
    }
  }

  async waitForWorkers(hosts: readonly Host[]): Promise<void> {
    for (const { name } of hosts) {
      await this.fleet.waitFor(`a worker runs on ${name}`, () => this.workers.living(name) !== undefined);
    }
  }

  /** Waits until all `hosts` name the same leader, other than `former`, and returns that host. */
  async waitForLeader(hosts: readonly Host[], former?: Host): Promise<Host> {
    let names: (string | undefined)[] = [];
    await this.fleet.waitFor(
      () => `${hosts.map(({ name }) => name).join(' ')} name one leader; they name ${names.join(' ')}`,
      async () => {
        names = await Promise.all(hosts.map(async ({ agent }) => (await agent.status()).leader?.name));
        return names[0] !== undefined && names[0] !== former?.name && names.every((name) => name === names[0]);
      },
    );
    return this.hosts.find(({ name }) => name === names[0])!;
  }

  /** Waits for the first such event that this host reports after `sinceMs`. */
  async told(host: Host, sinceMs: number, type: Stamped['event']['type'], member: string, timeoutMs?: number): Promise<Stamped> {
    await this.fleet.waitFor(
      () =>
        `${host.name} tells ${type} of ${member}; its last events are ${host.events.seen
          .slice(-8)
          .map(({ event }) => `${event.time} ${event.type}`)
          .join(', ')}`,
      () => host.events.firstAfter(sinceMs, type, member) !== undefined,
      timeoutMs,
    );
    return host.events.firstAfter(sinceMs, type, member)!;
  }

  async #start(): Promise<void> {
    const numbers = Array.from({ length: this.net.hostCount }, (_, i) => i + 1);
    const owns = await Promise.all(
      numbers.map(async (number) => {
        if (!this.#options.canSpoil) return null;
        return { disk: await SmallDisk.open(), clockFile: this.fleet.path(`clock-${number}`) };
      }),
    );
    const agents = numbers.map((number, i) => {
      const own = owns[i] ?? null;
      return this.fleet.launch({
        name: `n${number}`,
        flags: this.#flags(),
        bind: `${this.net.addressOf(number)}:${PORT}`,
        via: this.#viaOf(number, own),
        ...(own !== null && { stateDir: `${own.disk.path}/state` }),
      });
    });
    for (const agent of agents) await this.fleet.answers(agent);
    // Before that, an agent may give up its new cluster for another one. It starts again then, which ends the stream of its events.
    await this.waitForQuorate(
      agents.map((agent) => ({ name: agent.name, agent })),
      GENESIS_PATIENCE_MS,
    );
    for (const [i, agent] of agents.entries())
      this.hosts.push({ number: i + 1, name: agent.name, agent, events: await this.#watch(agent), own: owns[i] ?? null });
    await this.#waitForOneRecord();
  }

  /** Waits until all hosts have the same record with all voters and a leader, so that no earlier change disturbs the test. */
  async #waitForOneRecord(): Promise<void> {
    const count = Math.min(7, this.hosts.length);
    // R7: an odd number.
    const voterCount = count % 2 === 0 ? count - 1 : count;
    const isSettled = async (): Promise<boolean> => {
      const all = await Promise.all(this.hosts.map(({ agent }) => agent.status()));
      const { record: first } = all[0]!;
      if (first?.voters.length !== voterCount) return false;
      return all.every(({ leader, record }) => leader !== null && record?.version === first.version);
    };
    await this.fleet.waitFor(`all hold one record with ${voterCount} voters and a leader`, isSettled, GENESIS_PATIENCE_MS);
  }

  #watch({ name, socketPath }: AgentProcess): Promise<EventWatch> {
    return EventWatch.open(socketPath, (stamped) => this.#options.onEvent?.(name, stamped));
  }

  #viaOf(number: number, own: Host['own']): readonly string[] {
    const onHost = this.net.onHost(number);
    if (own === null) return onHost;
    const clock = [`NODE_OPTIONS=--require=${join(children, 'clock.cjs')}`, `CLOCK_FILE=${own.clockFile}`];
    return [...own.disk.inside, ...onHost, 'env', ...clock];
  }

  /** All agents get the first three hosts as seeds, so any of them may be down. */
  #flags(): string[] {
    const seeds = [1, 2, 3].filter((number) => number <= this.net.hostCount).map((number) => `${this.net.addressOf(number)}:${PORT}`);
    return ['--join', seeds.join(','), ...this.#keyFlags];
  }
}

/** The times of what happened after a host was disconnected. Null if it did not happen. */
export interface CutOff {
  readonly name: string;
  readonly fencedAtMs: number;
  /** When the last of its workers had ended. */
  readonly workersDeadAtMs: number;
  /** When each of the other hosts reported it as failed. */
  readonly failedAtMs: readonly { readonly at: string; readonly atMs: number }[];
  /** The time between the end on the disconnected host and the first report of its failure. */
  readonly marginMs: number;
}

/** Waits until `cutOff` is fenced, its workers have ended, and all of `majority` have reported it as failed. */
export async function watchCutOff(
  hosts: Hosts,
  cutAtMs: number,
  cutOff: Host,
  majority: readonly Host[],
  timeoutMs?: number,
): Promise<CutOff> {
  const fencedAtMs = (await hosts.told(cutOff, cutAtMs, 'fenced', cutOff.name, timeoutMs)).latestMs;
  const lives = (): Life[] => hosts.workers.lives.filter(({ name }) => name === cutOff.name);
  await hosts.fleet.waitFor(`the worker of ${cutOff.name} is gone`, () => lives().every(({ endedAtMs }) => endedAtMs !== null), timeoutMs);
  const failedAtMs = await Promise.all(
    majority.map(async (host) => ({
      at: host.name,
      atMs: (await hosts.told(host, cutAtMs, 'member-failed', cutOff.name, timeoutMs)).earliestMs,
    })),
  );
  const workersDeadAtMs = Math.max(...lives().map(({ endedAtMs }) => endedAtMs ?? sharedNowMs()));
  const marginMs = Math.min(...failedAtMs.map(({ atMs }) => atMs)) - Math.max(fencedAtMs, workersDeadAtMs);
  return { name: cutOff.name, fencedAtMs, workersDeadAtMs, failedAtMs, marginMs };
}
