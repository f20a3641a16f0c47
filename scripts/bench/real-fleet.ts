// What the simulator can't show about a fleet: real agents among a thousand light peers, on one
// subnet with real ARP.
//
// A datagram to a host that doesn't answer ARP stays in the sender's socket buffer for three
// seconds. Once that buffer is full, lease heartbeats have to wait too.

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { AGENT_LOST } from '../../src/commands/members/follow.ts';
import { Key } from '../../src/network/encryption/index.ts';
import { watchEvents } from '../../test/support/agents/event-watch.ts';
import { type AgentProcess, Fleet, Running } from '../../test/support/agents/fleet.ts';
import { command, Netlab } from '../../test/support/netlab/index.ts';
import { type Build, fleetOptions } from './builds.ts';
import type { LightHostRequest } from './light-host/main.ts';
import { withNeighborReport } from './neighbor-table.ts';
import { canCreateHosts } from './real-members.ts';
import { say } from './say.ts';
import { unsentBytes } from './usage.ts';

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
/** How long we keep watching once the lists are right, since agents go on probing suspects. */
const AFTERMATH_MS = 10_000;
const SAMPLE_MS = 20;
const WAIT_MS_MAX = 120_000;

export async function realFleet(builds: readonly Build[], peerCount: number): Promise<void> {
  if (!canCreateHosts()) return;
  const wmemMax = readFileSync('/proc/sys/net/core/wmem_max', 'utf8').trim();
  process.stdout.write(
    `send buffers: wmem_max is ${wmemMax} (on most hosts 212992, which gives an agent 416 KiB)\n`,
  );
  await withNeighborReport(LIGHT_HOST * peerCount, async () => {
    for (const build of builds) {
      const subnet = new Subnet(build, peerCount, await Netlab.open(LIGHT_HOST));
      try {
        await subnet.start();
        await subnet.startClients();
        await subnet.cutOffBalancers();
        await subnet.killPeers('a fifth die', (i) => i % 5 === 4);
        await subnet.killPeers('all die', () => true);
      } finally {
        await subnet.close();
      }
    }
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
  /** The balancers' files, and the commands that maintain them. */
  #files: readonly { name: string; path: string; writer: Running }[] = [];
  #watchers: readonly Running[] = [];
  /** The light peers that each agent suspects. */
  readonly #suspects = new Map<AgentProcess, ReadonlySet<string>>();
  #fenceCount = 0;
  readonly #deadIps = new Set<string>();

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
      await agent.until(
        'lists the other agents',
        ({ memberCounts }) => memberCounts.alive === agents.length,
      );
    const stride = Math.floor(this.#peerIps.length / WEB_SERVER_COUNT);
    const peers = this.#peerIps.map((ip, i) => {
      const isWebServer = i % stride === 0 && i < stride * WEB_SERVER_COUNT;
      return { ip, port: PORT, tags: isWebServer ? { web: '8080' } : {} };
    });
    this.#request({ kind: 'start', key, peers, agents: agents.map(({ bind }) => bind) });
    for (const agent of agents)
      await agent.until(
        'lists every host',
        ({ memberCounts }) => memberCounts.alive === agents.length + peers.length,
      );
  }

  /** Closing the network also kills the light peers and the balancers' commands. */
  async close(): Promise<void> {
    await this.#net.close();
    await this.#fleet.close();
  }

  async startClients(): Promise<void> {
    const members = (host: number, { socketPath }: AgentProcess, ...flags: string[]): Running =>
      new Running(['members', '--socket', socketPath, '--format', '{ip}', ...flags], {
        build: this.#build.executable,
        via: this.#net.onHost(host),
      });
    this.#watchers = this.#voters.map((voter, i) => members(VOTER_HOSTS[i]!, voter, '--watch'));
    this.#files = this.#balancers.map((balancer, i) => {
      const path = this.#fleet.path('servers');
      const writer = members(BALANCERS[i]!.host, balancer, '--tag', 'web', '--write', path);
      return { name: balancer.name, path, writer };
    });
    for (const agent of [...this.#voters, ...this.#balancers]) await this.#follow(agent);
    await this.#fleet.waitFor('both files list every web server', () =>
      this.#files.every(({ path }) => countLines(path) === WEB_SERVER_COUNT),
    );
    await pause(SETTLE_MS);
  }

  #follow(agent: AgentProcess): Promise<void> {
    const suspects = new Set<string>();
    this.#suspects.set(agent, suspects);
    return watchEvents(agent, {
      push: ({ event: { type, member = '' } }) => {
        if (type === 'fenced' && this.#voters.includes(agent)) this.#fenceCount += 1;
        if (type === 'member-suspect' && member.startsWith('peer-')) suspects.add(member);
        if (type === 'member-alive') suspects.delete(member);
      },
    });
  }

  /** Each balancer is cut off alone, and then comes back. */
  async cutOffBalancers(): Promise<void> {
    const files = this.#files.map((file) => ({ ...file, linesMin: WEB_SERVER_COUNT }));
    const sampler = setInterval(() => {
      for (const file of files) file.linesMin = Math.min(file.linesMin, countLines(file.path));
    }, SAMPLE_MS);
    try {
      await this.#net.split([...VOTER_HOSTS, LIGHT_HOST], ...BALANCERS.map(({ host }) => [host]));
      await this.#observe('balancers cut off', this.#balancers, 0);
      await this.#net.heal();
      await this.#observe('balancers back', this.#balancers, this.#peerIps.length);
    } finally {
      clearInterval(sampler);
    }
    for (const { name, linesMin } of files)
      this.#say(`balancer with --role ${name}: lines kept`, linesMin, `of ${WEB_SERVER_COUNT}`);
  }

  /** A peer that is merely silent would still answer ARP, so the dead lose their addresses too. */
  async killPeers(scene: string, isChosen: (index: number) => boolean): Promise<void> {
    const indexes = [...this.#peerIps.keys()].filter(isChosen);
    const ips = indexes.map((i) => this.#peerIps[i]!).filter((ip) => !this.#deadIps.has(ip));
    for (const ip of ips) this.#deadIps.add(ip);
    this.#request({ kind: 'silence', indexes });
    await this.#ip(
      LIGHT_HOST,
      ips.map((ip) => `addr del ${ip}/32 dev eth0`),
    );
    await this.#observe(scene, this.#voters, this.#peerIps.length - this.#deadIps.size);
  }

  /** What happens until these agents list this many light peers as alive, and soon after. */
  async #observe(scene: string, agents: readonly AgentProcess[], peerCount: number): Promise<void> {
    const fromMs = performance.now();
    const before = { fenceCount: this.#fenceCount, dropCount: this.#dropCount };
    // The kernel would otherwise keep sending to the neighbors that it knows, for up to 53 s.
    for (let host = 1; host < LIGHT_HOST; host++) await this.#ip(host, ['neigh flush dev eth0']);
    const all = [...this.#voters, ...this.#balancers];
    const isRight = (agent: AgentProcess): boolean =>
      this.#peerIps.length - this.#suspects.get(agent)!.size === peerCount;
    let unsentBytesMax = 0;
    const sampler = setInterval(() => {
      unsentBytesMax = Math.max(unsentBytesMax, ...all.map(({ pid }) => unsentBytes(pid)));
    }, SAMPLE_MS);
    try {
      await this.#fleet.waitFor('the lists are right', () => agents.every(isRight), WAIT_MS_MAX);
      this.#say(`${scene}: the lists are right`, (performance.now() - fromMs) / 1000, 's');
      await pause(AFTERMATH_MS);
    } finally {
      clearInterval(sampler);
    }

    // A file that nobody maintains would keep its lines too.
    const clients = [...this.#watchers, ...this.#files.map(({ writer }) => writer)];
    const crashed = clients.find(({ hasEnded }) => hasEnded);
    if (crashed !== undefined) throw new Error(`a client has crashed: ${crashed.stderr}`);
    this.#say(`${scene}: the fullest send buffer`, unsentBytesMax / 1024, 'KiB');
    this.#say(`${scene}: leases that voters lost`, this.#fenceCount - before.fenceCount, '');
    this.#say(`${scene}: clients of watch dropped`, this.#dropCount - before.dropCount, '');
  }

  get #dropCount(): number {
    return this.#watchers.reduce((sum, { stderr }) => sum + stderr.split(AGENT_LOST).length - 1, 0);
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

function countLines(path: string): number {
  return readFileSync(path, 'utf8').split('\n').length - 1;
}
