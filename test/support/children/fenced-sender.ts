// Usage: fenced-sender CGROUP
//
// Sends packets from a fenced cgroup, renews its lease for a moment, and lets it run out. Prints
// when the first packet was dropped and the last one was sent, relative to the end of the lease.

import { createSocket } from 'node:dgram';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { bootMs } from '../../../src/base/boot-clock.ts';
import { KernelFence } from '../../../src/run/kernel-fence.ts';

const LEASE_MS = 1500;
const cgroup = process.argv[2]!;
// The fence alone doesn't keep a process running.
setInterval(() => {}, 1000);

// A fence that went by a coarse uptime would be late by the time since this reading.
bootMs();
await sleep(100);

let endMs: number | null = null;
const fence = new KernelFence();
await fence.cover(cgroup, () => (endMs === null ? LEASE_MS : endMs - performance.now()));
writeFileSync(`${cgroup}/cgroup.procs`, '0');
for (let renewal = 0; renewal < 3; renewal++) {
  await sleep(110);
  fence.extend(cgroup);
}
endMs = performance.now() + LEASE_MS;

const socket = createSocket('udp4');
let firstDroppedMs: number | undefined;
let lastSentMs: number | undefined;
for (let atMs = -LEASE_MS; atMs < 100; await sleep(1)) {
  atMs = performance.now() - endMs;
  const error = await new Promise((resolve) => socket.send('x', 9, '127.0.0.1', resolve));
  if (error === null) lastSentMs = atMs;
  else firstDroppedMs ??= performance.now() - endMs;
}
process.stdout.write(JSON.stringify({ ...fence.state, firstDroppedMs, lastSentMs }), () =>
  process.exit(),
);
