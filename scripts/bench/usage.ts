// What a set of processes costs, according to /proc.

import { readdirSync, readFileSync } from 'node:fs';

/**
 * The CPU time that these processes have used so far. We ask the scheduler, which counts
 * nanoseconds, because /proc/PID/stat counts in steps of 10 ms and an idle agent uses few of them.
 */
export function cpuMs(pids: readonly number[]): number {
  let totalNs = 0;
  for (const pid of pids) {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      totalNs += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
    }
  }
  return totalNs / 1e6;
}

/**
 * The mean per process. `VmRSS` is resident memory, `VmHWM` its peak, and `RssAnon` the part that
 * isn't shared.
 */
export function memoryMb(pids: readonly number[], field: 'VmRSS' | 'VmHWM' | 'RssAnon'): number {
  let totalKb = 0;
  for (const pid of pids) {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    totalKb += Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(status)![1]);
  }
  return totalKb / 1024 / pids.length;
}

/** What waits in the send buffers of all UDP sockets in this process's network namespace. */
export function unsentBytes(pid: number): number {
  const sockets = readFileSync(`/proc/${pid}/net/udp`, 'utf8').trim().split('\n').slice(1);
  // The fifth column is tx_queue:rx_queue.
  return sockets.reduce((sum, line) => sum + Number.parseInt(line.trim().split(/ +/)[4]!, 16), 0);
}
