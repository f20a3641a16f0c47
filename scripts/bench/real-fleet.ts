// What the simulator can't show about a fleet: real agents among a thousand light peers, on one
// subnet with real ARP.
//
// A datagram to a host that doesn't answer ARP stays in the sender's socket buffer for three
// seconds. Once that buffer is full, lease heartbeats have to wait too.

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EventJson } from '../../src/api-types.ts';
import { AGENT_LOST_WARNING } from '../../src/commands/members/print-changes.ts';
import { type AgentProcess, QuorateProcess } from '../../test/support/agents/fleet.ts';
import { command } from '../../test/support/netlab/index.ts';
import { root } from '../../test/support/root.ts';
import type { Build } from './builds.ts';
import { canCreateHosts, LabCluster, PORT, WAIT_MS_MAX } from './lab-cluster.ts';
import type { LightHostRequest } from './light-host/main.ts';
import { withNeighborReport } from './neighbor-table.ts';
import { say } from './say.ts';
import { unsentBytes } from './usage.ts';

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

export async function realFleet(builds: readonly Build[], peerCount: number): Promise<void> {
  if (!canCreateHosts()) return;
  const wmemMax = readFileSync('/proc/sys/net/core/wmem_max', 'utf8').trim();
  process.stdout.write(
    `send buffers: wmem_max is ${wmemMax} (on most hosts 212992, which gives an agent 416 KiB)\n`,
  );
  await withNeighborReport(LIGHT_HOST * peerCount, async () => {
    for (const build of builds) {
      const lab = await LabCluster.open(LIGHT_HOST, build);
      try {
        const subnet = new Subnet(build, peerCount, lab);
        await subnet.start();
        await subnet.startClients();
        await subnet.cutOffBalancers();
        await subnet.killPeers('a fifth die', (i) => i % 5 === 4);
        await subnet.killPeers('all die', () => true);
      } finally {
        await lab.close();
      }
    }
  });
}

/** Three voters and two balancers among light peers, each of which has its own IP address. */
class Subnet {
  readonly #build: Build;
  readonly #lab: LabCluster;
  readonly #peerIps: readonly string[];
  readonly #lightHost: ChildProcess;
  #voters: readonly AgentProcess[] = [];
  #balancers: readonly AgentProcess[] = [];
  /** The balancers' files, and the commands that maintain them. */
  #files: readonly { name: string; path: string; writer: QuorateProcess }[] = [];
  #watchers: readonly QuorateProcess[] = [];
  #fenceCount = 0;
  readonly #deadIps = new Set<string>();

  constructor(build: Build, peerCount: number, lab: LabCluster) {
    this.#build = build;
    this.#lab = lab;
    this.#peerIps = Array.from(
      { length: peerCount },
      (_, i) => `10.77.${1 + Math.floor(i / 250)}.${1 + (i % 250)}`,
    );
    const [program, ...args] = lab.net.onHost(LIGHT_HOST);
    this.#lightHost = spawn(
      program,
      [...args, process.execPath, 'scripts/run.mjs', 'scripts/bench/light-host'],
      {
        cwd: root,
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      },
    );
  }

  async start(): Promise<void> {
    for (let host = 1; host < LIGHT_HOST; host++) {
      await this.#ip(host, ['route add 10.77.0.0/16 dev eth0']);
    }
    await this.#ip(
      LIGHT_HOST,
      this.#peerIps.map((ip) => `addr add ${ip}/32 dev eth0`),
    );

    const seeds = VOTER_HOSTS;
    this.#voters = VOTER_HOSTS.map((host) => this.#lab.launch(host, { role: 'voter', seeds }));
    await this.#lab.fleet.waitUntilSettled(this.#voters);
    this.#balancers = BALANCERS.map(({ host, role }) =>
      this.#lab.launch(host, { name: role, role, seeds }),
    );

    const agents = [...this.#voters, ...this.#balancers];
    // Light peers tell no agent about another, so the agents have to meet before the crowd arrives.
    for (const agent of agents) {
      await agent.until(
        'lists the other agents',
        ({ memberCounts }) => memberCounts.alive === agents.length,
      );
    }
    const stride = Math.floor(this.#peerIps.length / WEB_SERVER_COUNT);
    const peers = this.#peerIps.map((ip, i) => {
      const isWebServer = i % stride === 0 && i < stride * WEB_SERVER_COUNT;
      return { ip, port: PORT, tags: isWebServer ? { web: '8080' } : {} };
    });
    const key = readFileSync(this.#lab.keyFile, 'utf8');
    this.#request({ kind: 'start', key, peers, agents: agents.map(({ bind }) => bind) });
    for (const agent of agents) {
      await agent.until(
        'lists every host',
        ({ memberCounts }) => memberCounts.alive === agents.length + peers.length,
      );
    }
  }

  async startClients(): Promise<void> {
    const members = (
      host: number,
      { socketPath }: AgentProcess,
      ...flags: string[]
    ): QuorateProcess =>
      new QuorateProcess(['members', '--socket', socketPath, '--format', '{ip}', ...flags], {
        build: this.#build.executable,
        via: this.#lab.net.onHost(host),
      });
    this.#watchers = this.#voters.map((voter, i) => members(VOTER_HOSTS[i]!, voter, '--watch'));
    this.#files = this.#balancers.map((balancer, i) => {
      const path = this.#lab.fleet.newPath('servers');
      const writer = members(BALANCERS[i]!.host, balancer, '--tag', 'web', '--write', path);
      return { name: balancer.name, path, writer };
    });
    const onEvent = ({ type }: EventJson): void => {
      if (type === 'fenced') this.#fenceCount += 1;
    };
    for (const voter of this.#voters) await this.#lab.follow(voter, { onEvent });
    for (const balancer of this.#balancers) await this.#lab.follow(balancer);
    await this.#lab.fleet.waitFor('both files list every web server', () =>
      this.#files.every(({ path }) => countLines(path) === WEB_SERVER_COUNT),
    );
    await sleep(SETTLE_MS);
  }

  /** Each balancer is cut off alone, and then comes back. */
  async cutOffBalancers(): Promise<void> {
    const files = this.#files.map((file) => ({ ...file, linesMin: WEB_SERVER_COUNT }));
    const sampler = setInterval(() => {
      for (const file of files) file.linesMin = Math.min(file.linesMin, countLines(file.path));
    }, SAMPLE_MS);
    try {
      await this.#lab.net.split(
        [...VOTER_HOSTS, LIGHT_HOST],
        ...BALANCERS.map(({ host }) => [host]),
      );
      await this.#observe('balancers cut off', this.#balancers, 0);
      await this.#lab.net.heal();
      await this.#observe('balancers back', this.#balancers, this.#peerIps.length);
    } finally {
      clearInterval(sampler);
    }
    for (const { name, linesMin } of files) {
      this.#say(`balancer with --role ${name}: lines kept`, linesMin, `of ${WEB_SERVER_COUNT}`);
    }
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
    const isRight = ({ name }: AgentProcess): boolean => {
      const suspects = [...this.#lab.lists.of(name).down].filter((host) =>
        host.startsWith('peer-'),
      );
      return this.#peerIps.length - suspects.length === peerCount;
    };
    let unsentBytesMax = 0;
    const sampler = setInterval(() => {
      unsentBytesMax = Math.max(unsentBytesMax, ...all.map(({ pid }) => unsentBytes(pid)));
    }, SAMPLE_MS);
    try {
      await this.#lab.fleet.waitFor(
        'the lists are right',
        () => agents.every(isRight),
        WAIT_MS_MAX,
      );
      this.#say(`${scene}: the lists are right`, (performance.now() - fromMs) / 1000, 's');
      await sleep(AFTERMATH_MS);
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
    return this.#watchers.reduce(
      (sum, { stderr }) => sum + stderr.split(AGENT_LOST_WARNING).length - 1,
      0,
    );
  }

  #request(request: LightHostRequest): void {
    this.#lightHost.send(request);
  }

  #ip(host: number, lines: readonly string[]): Promise<string> {
    return command(
      [...this.#lab.net.onHost(host), 'ip', '-j', '-batch', '-'],
      `${lines.join('\n')}\n`,
    );
  }

  #say(what: string, value: number, unit: string): void {
    say(`${this.#peerIps.length} light (${this.#build.column}), ${what}`, value, unit);
  }
}

function countLines(path: string): number {
  return readFileSync(path, 'utf8').split('\n').length - 1;
}
