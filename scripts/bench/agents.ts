// What an agent in a cluster of five costs while it's idle, and how fast it answers for its member
// list, both over the API and on the command line.

import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Build, startQuorate } from './builds.ts';
import { Comparison, type Contender } from './comparison.ts';
import { connectToQuorate, HOST_COUNT, type MemberListService } from './member-list.ts';
import { isInstalled } from './peer-processes.ts';
import { startSerf } from './serf.ts';
import { cpuMs, memoryMb } from './usage.ts';

/** Keeps the cost of starting out of the idle figures. */
const SETTLE_MS = 20_000;
const IDLE_MS = 30_000;
const READ_TURNS = 3;
const READ_TURN_MS = 1500;
const COMMAND_TURNS = 21;

interface QuorateService extends MemberListService {
  readonly build: Build;
  readonly socketPath: string;
}

export async function compareAgents(builds: readonly Build[]): Promise<void> {
  const peers = isInstalled('serf') ? [await startSerf()] : [];
  const quorates = await Promise.all(builds.map(quorateService));
  const services = [...peers, ...quorates];
  const table = new Comparison();

  // This comes first, because a flood of reads makes the heap grow.
  await measureIdle(table, services);
  for (let turn = 0; turn < READ_TURNS; turn++) {
    for (const service of services) await measureReads(table, service);
  }
  for (let turn = 0; turn < COMMAND_TURNS; turn++) measureCommands(table, quorates);

  for (const service of services) await service.close();
  table.print(`agents, ${HOST_COUNT} hosts`);
}

/** All clusters are idle at the same time, so that a busy machine affects them equally. */
async function measureIdle(
  table: Comparison,
  services: readonly MemberListService[],
): Promise<void> {
  await sleep(SETTLE_MS);
  const beforeMs = services.map(({ pids }) => cpuMs(pids));
  await sleep(IDLE_MS);
  for (const [i, service] of services.entries()) {
    const { pids } = service;
    const usedMs = (cpuMs(pids) - beforeMs[i]!) / pids.length;
    table.add('idle: CPU, % of a core', service, (100 * usedMs) / IDLE_MS);
    table.add('idle: resident memory, MB', service, memoryMb(pids, 'VmRSS'));
    table.add('idle: private memory, MB', service, memoryMb(pids, 'RssAnon'));
  }
}

async function measureReads(table: Comparison, service: MemberListService): Promise<void> {
  const reader = await service.connect();
  const answering = service.pids.slice(0, 1);
  const cpuBeforeMs = cpuMs(answering);
  const startMs = performance.now();
  let readCount = 0;
  while (performance.now() < startMs + READ_TURN_MS) {
    const memberCount = await reader.read();
    if (memberCount !== HOST_COUNT) throw new Error(`${service.name} lists ${memberCount} hosts`);
    readCount += 1;
  }
  const perSecond = (readCount * 1000) / (performance.now() - startMs);
  const cpuUs = (1000 * (cpuMs(answering) - cpuBeforeMs)) / readCount;
  reader.close();
  table.add('GET /v1/members: per second', service, perSecond);
  table.add('GET /v1/members: CPU of the agent, µs', service, cpuUs);
}

function measureCommands(table: Comparison, quorates: readonly QuorateService[]): void {
  const measure = (contender: Contender, args: readonly string[]): void => {
    const startMs = performance.now();
    // The environment is empty because it can slow down Node itself, which would flatter the ratio.
    // NODE_EXTRA_CA_CERTS, for one, can triple the time of `node -e 0`.
    execFileSync(process.execPath, args, { env: {} });
    table.add('quorate members, ms', contender, performance.now() - startMs);
  };
  measure({ name: 'node -e 0', column: 'peer' }, ['-e', '0']);
  for (const { build, socketPath } of quorates) {
    measure(build, [
      ...build.nodeFlags('members'),
      build.executable,
      'members',
      '--socket',
      socketPath,
    ]);
  }
}

async function quorateService(build: Build): Promise<QuorateService> {
  const { agents, close } = await startQuorate(build, HOST_COUNT);
  const { socketPath } = agents[0]!;
  return {
    name: build.name,
    column: build.column,
    build,
    socketPath,
    pids: agents.map(({ pid }) => pid),
    connect: () => connectToQuorate(socketPath),
    close,
  };
}
