// What the simulator can't show about a fleet: real agents among a thousand light peers, on one
// subnet with real ARP, and then sixty real agents beside sixty of serf.

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Key } from '../../src/network/encryption/index.ts';
import { type AgentProcess, Fleet, Running } from '../../test/support/agents.ts';
import { watchEvents } from '../../test/support/event-watch.ts';
import { command, Netlab, netlabObstacle } from '../../test/support/netlab/index.ts';
import { type Build, fleetOptions } from './builds.ts';
import type { LightHostRequest } from './light-host/main.ts';
import { withNeighborReport } from './neighbor-table.ts';
import { crashAndPartition } from './real-members.ts';
import { say } from './say.ts';

const PORT = 7946;
const VOTER_HOSTS = [1, 2, 3];
const BALANCERS = [
  { host: 4, role: 'gossip' },
  { host: 5, role: 'member' },
];
/** This host has the addresses of all light peers. */
const LIGHT_HOST = 6;
const WEB_SERVER_COUNT = 20;
/** Keeps the cost of the start out of the figures. */
const SETTLE_MS = 5000;
/** How long each fault lasts. The kernel can take 53 s to give up on a neighbor that it knew. */
const FAULT_MS = 60_000;

export interface FleetSizes {
  readonly peerCount: number;
  readonly agentCount: number;
}

export const FLEET_SIZES: FleetSizes = { peerCount: 1000, agentCount: 60 };

export async function realFleet(
  builds: readonly Build[],
  { peerCount, agentCount } = FLEET_SIZES,
): Promise<void> {
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    process.stderr.write(`real agents can't be measured here: ${obstacle}\n`);
    return;
  }
  await withNeighborReport(Math.max(LIGHT_HOST * peerCount, 2 * agentCount ** 2), async () => {
    for (const build of builds) {
      const subnet = new Subnet(build, peerCount, await Netlab.open(LIGHT_HOST));
      try {
        await subnet.start();
        await subnet.cutOffBalancers();
        await subnet.killThird();
      } finally {
        await subnet.close();
      }
    }
    await crashAndPartition(agentCount);
  });
}

/** Three voters and two balancers among light peers, each of which has its own IP address. */
class Subnet {
  readonly #build: Build;
  readonly #net: Netlab;
  readonly #fleet: Fleet;
  readonly #peerIps: readonly string[];
  readonly #lightHost: ChildProcess;
  #voters: readonly AgentProcess[] = [];
  #balancers: readonly AgentProcess[] = [];

  constructor(build: Build, peerCount: number, net: Netlab) {
    this.#build = build;
    this.#net = net;
    this.#fleet = new Fleet(fleetOptions(build));
    this.#peerIps = Array.from(
      { length: peerCount },
      (_, i) => `10.77.${1 + Math.floor(i / 250)}.${1 + (i % 250)}`,
    );
    const [program, ...args] = net.onHost(LIGHT_HOST);
    this.#lightHost = spawn(
      program,
      [...args, process.execPath, 'scripts/run.mjs', 'scripts/bench/light-host'],
      {
        cwd: join(import.meta.dirname, '..', '..'),
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      },
    );
  }

  async start(): Promise<void> {
    for (let host = 1; host < LIGHT_HOST; host++)
      await this.#ip(host, ['route add 10.77.0.0/16 dev eth0']);
    await this.#ip(
      LIGHT_HOST,
      this.#peerIps.map((ip) => `addr add ${ip}/32 dev eth0`),
    );

    const key = Key.generate().reveal();
    const keyFile = this.#fleet.path('key');
    writeFileSync(keyFile, key, { mode: 0o600 });
    const bindOf = (host: number): string => `${this.#net.addressOf(host)}:${PORT}`;
    const launch = (host: number, name: string, role: string): AgentProcess =>
      this.#fleet.launch({
        name,
        bind: bindOf(host),
        via: this.#net.onHost(host),
        flags: ['--role', role, '--key-file', keyFile, '--join', VOTER_HOSTS.map(bindOf).join()],
      });
    this.#voters = VOTER_HOSTS.map((host) => launch(host, `n${host}`, 'voter'));
    await this.#fleet.settled(this.#voters);
    this.#balancers = BALANCERS.map(({ host, role }) => launch(host, role, role));

    const agents = [...this.#voters, ...this.#balancers];
    // Light peers tell no agent about another, so the agents have to meet before the crowd arrives.
    for (const agent of agents)
      await agent.until('lists the other agents', ({ members }) => members.alive === agents.length);
    const stride = Math.floor(this.#peerIps.length / WEB_SERVER_COUNT);
    const peers = this.#peerIps.map((ip, i) => {
      const isWebServer = i % stride === 0 && i < stride * WEB_SERVER_COUNT;
      return { ip, port: PORT, tags: isWebServer ? { web: '8080' } : {} };
    });
    this.#request({ kind: 'start', key, peers, agents: agents.map(({ bind }) => bind) });
    for (const agent of agents)
      await agent.until(
        'lists every host',
        ({ members }) => members.alive === agents.length + peers.length,
      );
  }

  /** Closing the network also kills the light peers and the balancers' commands. */
  async close(): Promise<void> {
    await this.#net.close();
    await this.#fleet.close();
  }

  /** Each balancer is cut off alone, and doesn't come back. */
  async cutOffBalancers(): Promise<void> {
    const files = this.#balancers.map(({ name, socketPath }, i) => {
      const path = this.#fleet.path('servers');
      const writer = new Running(
        ['members', '--socket', socketPath, '--tag', 'web', '--format', '{ip}', '--write', path],
        { build: this.#build.executable, via: this.#net.onHost(BALANCERS[i]!.host) },
      );
      return { name, path, writer, linesMin: WEB_SERVER_COUNT };
    });
    await this.#fleet.waitFor('both files list every web server', () =>
      files.every(({ path }) => countLines(path) === WEB_SERVER_COUNT),
    );
    await pause(SETTLE_MS);

    await this.#net.split([...VOTER_HOSTS, LIGHT_HOST], ...BALANCERS.map(({ host }) => [host]));
    await sampleDuringFault(100, async () => {
      for (const file of files) file.linesMin = Math.min(file.linesMin, countLines(file.path));
    });
    // A file that nobody maintains would keep its lines too.
    const crashed = [...this.#balancers, ...files.map(({ writer }) => writer)].find(
      ({ hasEnded }) => hasEnded,
    );
    if (crashed !== undefined) throw new Error(`a balancer has crashed: ${crashed.stderr}`);
    for (const { name, writer, linesMin } of files) {
      this.#say(`cut-off balancer, --role ${name}: lines kept`, linesMin, `of ${WEB_SERVER_COUNT}`);
      await writer.signal('SIGKILL');
    }
    for (const balancer of this.#balancers) await balancer.kill();
  }

  /**
   * Datagrams that wait for ARP fill the sender's socket buffer, and can crowd out lease
   * heartbeats. A peer that is merely silent doesn't cause that, so the dead lose their addresses
   * too.
   */
  async killThird(): Promise<void> {
    await this.#fleet.settled(this.#voters);
    const fenced = new Set<string>();
    const since = new Date().toISOString();
    for (const voter of this.#voters)
      await watchEvents(voter, {
        push({ host, event }) {
          if (event.type === 'fenced' && event.occurredAt >= since) fenced.add(host);
        },
      });

    const indexes = [...this.#peerIps.keys()].filter((i) => i % 3 === 2);
    const deadIps = new Set(indexes.map((i) => this.#peerIps[i]!));
    this.#request({ kind: 'silence', indexes });
    await this.#ip(
      LIGHT_HOST,
      [...deadIps].map((ip) => `addr del ${ip}/32 dev eth0`),
    );

    let neighborsMax = 0;
    const unresolved = new Set<string>();
    await sampleDuringFault(2000, async () => {
      for (const host of VOTER_HOSTS) {
        const neighbors: { dst: string; state: string[] }[] = JSON.parse(
          await this.#ip(host, ['neigh show']),
        );
        neighborsMax = Math.max(neighborsMax, neighbors.length);
        for (const { dst, state } of neighbors)
          if (deadIps.has(dst) && (state.includes('FAILED') || state.includes('INCOMPLETE')))
            unresolved.add(dst);
      }
    });

    this.#say('a third die: voters that lose their lease', fenced.size, `of ${VOTER_HOSTS.length}`);
    const statuses = await Promise.all(this.#voters.map((voter) => voter.status()));
    const aliveMax = Math.max(...statuses.map(({ members }) => members.alive));
    const noticedCount = VOTER_HOSTS.length + this.#peerIps.length - aliveMax;
    this.#say('a third die: noticed by the slowest voter', noticedCount, `of ${deadIps.size}`);
    this.#say(
      'a third die: addresses seen not to answer ARP',
      unresolved.size,
      `of ${deadIps.size}`,
    );
    this.#say('a third die: most neighbors at one voter', neighborsMax, '');
  }

  #request(request: LightHostRequest): void {
    this.#lightHost.send(request);
  }

  #ip(host: number, lines: readonly string[]): Promise<string> {
    return command([...this.#net.onHost(host), 'ip', '-j', '-batch', '-'], `${lines.join('\n')}\n`);
  }

  #say(what: string, value: number, unit: string): void {
    say(`${this.#peerIps.length} light (${this.#build.column}), ${what}`, value, unit);
  }
}

async function sampleDuringFault(intervalMs: number, sample: () => Promise<void>): Promise<void> {
  const endMs = performance.now() + FAULT_MS;
  while (performance.now() < endMs) {
    await pause(intervalMs);
    await sample();
  }
}

function countLines(path: string): number {
  return readFileSync(path, 'utf8').split('\n').length - 1;
}
