// Measures when the *kernel fence* (src/run/kernel-fence.ts) takes effect. That fence drops a
// cgroup's outgoing packets when its lease ends.
//
// Usage: fenced-sender CGROUP
//
// The program moves itself into CGROUP, renews a pretend lease a few times, and then sends packets
// while the lease runs out. It prints the times of the first dropped packet and of the last one
// that got out, in milliseconds relative to the end of the lease.

import { createSocket } from 'node:dgram';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { bootMs } from '../../../src/base/boot-clock.ts';
import { KernelFence } from '../../../src/run/kernel-fence.ts';

const LEASE_MS = 1500;
const cgroup = process.argv[2]!;
// Keep the event loop alive, because the fence doesn't.
setInterval(() => {}, 1000);

// One test freezes /proc/uptime. `bootMs` starts at the uptime on its first call, but then keeps
// counting. So after this call and the sleep, `bootMs` is 100 ms ahead of the frozen uptime. A
// fence that mixed up the two clocks would set its deadlines too late, and fail the test.
bootMs();
await sleep(100);

/** When the lease ends. It's null as long as we keep renewing the lease. */
let endMs: number | null = null;
const fence = new KernelFence();
await fence.attach(cgroup, () => (endMs === null ? LEASE_MS : endMs - performance.now()));
// Writing 0 moves our own process into the cgroup.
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
