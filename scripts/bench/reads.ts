// What it costs a voter to answer for its member list, in CPU time, beside serf with a list of the
// same length. The client's own time doesn't count. For a short list we also measure how often one
// client can read it, because limits that are meant for long lists once slowed that down too.

import { createConnection, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Build } from './builds.ts';
import { Comparison, type Contender } from './comparison.ts';
import { LightFleet, tagsOf, VOTER_COUNT } from './light-fleet.ts';
import { connectToQuorate, type MemberListReader } from './member-list.ts';
import { isInstalled } from './peer-processes.ts';
import { startSerfAmong } from './serf.ts';
import { cpuMs, memoryMb } from './usage.ts';

/** V8 needs a few thousand requests to warm up. */
const WARM_UP_MS = 5000;
const POLL_MS = 4000;
const SINGLE_READS = 11;
const CHANGE_EVERY_MS = 500;
const CROWD_MS = 8000;
const WATCHER_COUNT = 10;
const SHORT_LIST_SIZE_MAX = 40;
const STEADY_READS_PER_S = 1500;

/** An agent that is being read. */
interface Subject {
  readonly pid: number;
  readonly reader: MemberListReader;
  changeOneTag(): Promise<void>;
  record(label: string, sample: number): void;
}

export async function compareReads(
  builds: readonly Build[],
  sizes: readonly number[],
): Promise<void> {
  for (const size of sizes) {
    const table = new Comparison();
    const recordFor = (contender: Contender) => (label: string, sample: number) =>
      table.add(label, contender, sample);

    if (isInstalled('serf')) {
      const serf = await startSerfAmong(size, tagsOf);
      const reader = await serf.connect();
      // It builds every answer from scratch, so a change would make no difference.
      const changeOneTag = async (): Promise<void> => {};
      const subject = { pid: serf.pids[0]!, reader, changeOneTag, record: recordFor(serf) };
      await measureReads(subject);
      if (size <= SHORT_LIST_SIZE_MAX) await measureRates(subject);
      reader.close();
      await serf.close();
    }
    for (const build of builds) await measureQuorate(build, size, recordFor(build));
    table.print(`reads of ${size} members`);
  }
}

async function measureQuorate(
  build: Build,
  size: number,
  record: Subject['record'],
): Promise<void> {
  const fleet = await LightFleet.start(build, size - VOTER_COUNT);
  try {
    await fleet.meet();
    const { pid, socketPath } = fleet.voter;
    const reader = await connectToQuorate(socketPath);
    const subject = { pid, reader, changeOneTag: () => fleet.changeTags(1), record };
    await measureReads(subject);
    if (size <= SHORT_LIST_SIZE_MAX) await measureRates(subject);
    await measureCrowd(subject, socketPath);
    reader.close();
    record('peak of resident memory, MB', memoryMb([pid], 'VmHWM'));
    record('leases that voters lost', fleet.fenceCount);
  } finally {
    await fleet.close();
  }
}

async function measureReads({ pid, reader, changeOneTag, record }: Subject): Promise<void> {
  await repeatFor(WARM_UP_MS, () => reader.read());
  const beforeMs = cpuMs([pid]);
  const readCount = await repeatFor(POLL_MS, () => reader.read());
  record('a polled list: ms of CPU', (cpuMs([pid]) - beforeMs) / readCount);

  for (let i = 0; i < SINGLE_READS; i++) {
    await changeOneTag();
    await sleep(CHANGE_EVERY_MS);
    const beforeReadMs = cpuMs([pid]);
    await reader.read();
    record('the first read after a change: ms of CPU', cpuMs([pid]) - beforeReadMs);
  }
}

async function measureRates({ reader, record }: Subject): Promise<void> {
  const readCount = await repeatFor(POLL_MS, () => reader.read());
  record('one client: lists a second', readCount / (POLL_MS / 1000));

  // A delay counts from when the read was due, so a client that falls behind shows all of its lag.
  const beganAtMs = performance.now();
  const delaysMs: number[] = [];
  for (let i = 0; i < STEADY_READS_PER_S * (POLL_MS / 1000); i++) {
    const dueAtMs = beganAtMs + (i * 1000) / STEADY_READS_PER_S;
    while (performance.now() < dueAtMs) await sleep(1);
    await reader.read();
    delaysMs.push(performance.now() - dueAtMs);
  }
  const p99Ms = delaysMs.sort((a, b) => a - b)[Math.floor(0.99 * delaysMs.length)]!;
  record(`at ${STEADY_READS_PER_S} a second: 99 % within ms`, p99Ms);
}

async function measureCrowd(subject: Subject, socketPath: string): Promise<void> {
  const { pid, changeOneTag, record } = subject;
  const watchers = Array.from({ length: WATCHER_COUNT }, () => watchEverything(socketPath));
  const poller = pollFlatOut(socketPath);
  const beganAtMs = performance.now();
  const beforeMs = cpuMs([pid]);
  await repeatFor(CROWD_MS, () => Promise.all([changeOneTag(), sleep(CHANGE_EVERY_MS)]));
  const share = (cpuMs([pid]) - beforeMs) / (performance.now() - beganAtMs);
  record('a poller and ten watchers: % of a core', 100 * share);
  for (const socket of [poller, ...watchers]) socket.destroy();
}

// These two parse nothing, or we would be slower than the agent.

function watchEverything(socketPath: string): Socket {
  const socket = createConnection(socketPath).resume();
  socket.write('GET /v1/members?watch=true HTTP/1.1\r\n\r\n');
  return socket;
}

function pollFlatOut(socketPath: string): Socket {
  const socket = createConnection(socketPath);
  const ask = (): boolean => socket.write('GET /v1/members HTTP/1.1\r\n\r\n');
  ask();
  return socket.on('data', (chunk) => {
    if (chunk.subarray(-2).toString() === '}\n') ask();
  });
}

/** Returns how many times it ran. */
async function repeatFor(ms: number, job: () => Promise<unknown>): Promise<number> {
  const endsAtMs = performance.now() + ms;
  let count = 0;
  for (; performance.now() < endsAtMs; count++) await job();
  return count;
}
