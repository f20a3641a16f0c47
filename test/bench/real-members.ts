// How soon real agents notice a crash, and what they send: five of quorate and five of serf, each
// on its own host in a network lab. Both use their default timings and encrypt their traffic. They
// run at the same time, so that a busy machine affects them equally.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as pause } from 'node:timers/promises';
import { median } from '../simulator/membership/figures.ts';
import { type AgentProcess, Fleet } from '../support/agents.ts';
import { type ReportedEvent, watchEvents } from '../support/event-watch.ts';
import { Netlab, netlabObstacle } from '../support/netlab/index.ts';
import { until } from '../support/until.ts';
import { isInstalled } from './peer-processes.ts';
import { say } from './say.ts';

const HOSTS = 5;
const PORT = 7946;
const TRIALS = 9;
/** Keeps the cost of the start out of the traffic. */
const SETTLE_MS = 10_000;
const CALM_MS = 20_000;
const WAIT_MS_MAX = 60_000;

/** Agents of one kind. Hosts are numbered from 1, and the last one is the one that crashes. */
interface Agents {
  start(host: number): Promise<void>;
  kill(host: number): Promise<void>;
  /** How many agents list the last host as alive. */
  believerCount(): number;
  close(): Promise<void>;
}

export async function realMembers(): Promise<void> {
  const obstacle = netlabObstacle();
  if (obstacle !== null) {
    process.stderr.write(`real agents can't be measured here: ${obstacle}\n`);
    return;
  }
  const runs = [measure('quorate, gossip only', 'suspect', quorateAgents)];
  if (isInstalled('serf')) runs.push(measure('serf', 'give up on', serfAgents));
  await Promise.all(runs);
}

async function measure(
  name: string,
  verdict: string,
  open: (net: Netlab) => Agents,
): Promise<void> {
  const net = await Netlab.open(HOSTS);
  const agents = open(net);
  const untilBelievers = (count: number): Promise<void> =>
    until(
      () => agents.believerCount() === count,
      `${count} agents of ${name} list n${HOSTS} as alive`,
      WAIT_MS_MAX,
    );
  try {
    for (let host = 1; host <= HOSTS; host++) await agents.start(host);
    await untilBelievers(HOSTS - 1);
    say(`${HOSTS} real, ${name}: sent by each agent when calm`, await calmBytes(net), 'B/s');
    const seconds: number[] = [];
    for (let trial = 0; trial < TRIALS; trial++) {
      const killedAtMs = performance.now();
      await agents.kill(HOSTS);
      await untilBelievers(0);
      seconds.push((performance.now() - killedAtMs) / 1000);
      await agents.start(HOSTS);
      await untilBelievers(HOSTS - 1);
      await pause(SETTLE_MS / 2);
    }
    say(
      `${HOSTS} real, ${name}: all ${verdict} a crashed host, median of ${TRIALS}`,
      median(seconds),
      's',
    );
    say(`${HOSTS} real, ${name}: all ${verdict} a crashed host, worst`, Math.max(...seconds), 's');
  } finally {
    await agents.close();
    await net.close();
  }
}

/** Per agent and second, with IP headers. */
async function calmBytes(net: Netlab): Promise<number> {
  const total = async (): Promise<number> =>
    (await net.traffic()).sentByHost.reduce((sum, { udp, tcp }) => sum + udp.bytes + tcp.bytes, 0);
  await pause(SETTLE_MS);
  const before = await total();
  const fromMs = performance.now();
  await pause(CALM_MS);
  const after = await total();
  return (after - before) / HOSTS / ((performance.now() - fromMs) / 1000);
}

/** These agents only gossip, as serf's do, so they get no help from a majority's verdict. */
function quorateAgents(net: Netlab): Agents {
  const fleet = new Fleet({ keepsOutput: false });
  const keyFile = fleet.path('key');
  writeFileSync(keyFile, randomBytes(32).toString('base64'), { mode: 0o600 });
  const flags = [
    '--role',
    'gossip',
    '--join',
    `${net.addressOf(1)}:${PORT}`,
    '--key-file',
    keyFile,
  ];
  const agents = new Map<number, AgentProcess>();
  const events: ReportedEvent[] = [];
  return {
    async start(host) {
      const agent = await fleet.start({
        name: `n${host}`,
        flags,
        bind: `${net.addressOf(host)}:${PORT}`,
        via: net.onHost(host),
      });
      agents.set(host, agent);
      if (host !== HOSTS) await watchEvents(agent, events);
    },
    async kill(host) {
      await agents.get(host)!.kill();
    },
    believerCount() {
      const believers = new Set<string>();
      for (const { host, event } of events) {
        if (event.member !== `n${HOSTS}`) continue;
        if (event.type === 'member-joined' || event.type === 'member-alive') believers.add(host);
        if (event.type === 'member-suspect') believers.delete(host);
      }
      return believers.size;
    },
    close: () => fleet.close(),
  };
}

/** serf doesn't report suspicions, so we time its verdict, which it logs. */
function serfAgents(net: Netlab): Agents {
  const key = randomBytes(16).toString('base64');
  const agents = new Map<number, ChildProcess>();
  const believers = new Set<number>();
  const kill = async (host: number): Promise<void> => {
    const agent = agents.get(host)!;
    agents.delete(host);
    if (agent.kill('SIGKILL')) await once(agent, 'exit');
  };
  const abandon = (): void => {
    for (const agent of agents.values()) agent.kill('SIGKILL');
  };
  process.once('exit', abandon);
  return {
    async start(host) {
      const flags = [`-node=n${host}`, `-bind=${net.addressOf(host)}:${PORT}`, `-encrypt=${key}`];
      const join = [`-retry-join=${net.addressOf(1)}:${PORT}`, '-retry-interval=1s'];
      const [program, ...args] = [...net.onHost(host), 'serf', 'agent', ...flags, ...join];
      const agent = spawn(program!, args, { stdio: ['ignore', 'pipe', 'ignore'] });
      agents.set(host, agent);
      createInterface(agent.stdout).on('line', (line) => {
        if (host === HOSTS) return;
        if (line.includes(`EventMemberJoin: n${HOSTS}`)) believers.add(host);
        if (line.includes(`EventMemberFailed: n${HOSTS}`)) believers.delete(host);
      });
      await once(agent, 'spawn');
    },
    kill,
    believerCount: () => believers.size,
    async close() {
      await Promise.all([...agents.keys()].map(kill));
      process.off('exit', abandon);
    },
  };
}
