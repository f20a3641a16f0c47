// The process metrics that Prometheus client libraries commonly export, such as CPU time and
// memory. We use their usual names, so that existing dashboards work.

import { readdirSync, readFileSync } from 'node:fs';
import { counter, type Family, gauge } from './text-format.ts';

export function processFamilies(): Family[] {
  const { user, system } = process.cpuUsage();
  const { rss, heapUsed, heapTotal } = process.memoryUsage();
  const virtualKiB = readProcNumber('status', /^VmSize:\s+(\d+) kB/m);
  return [
    counter(
      'process_cpu_seconds_total',
      'Total user and system CPU time spent in seconds.',
      (user + system) / 1e6,
    ),
    gauge(
      'process_start_time_seconds',
      'Start time of the process since the Unix epoch in seconds.',
      performance.timeOrigin / 1000,
    ),
    gauge('process_resident_memory_bytes', 'Resident memory size in bytes.', rss),
    gauge(
      'process_virtual_memory_bytes',
      'Virtual memory size in bytes.',
      virtualKiB === undefined ? undefined : virtualKiB * 1024,
    ),
    gauge(
      'process_open_fds',
      'Number of open file descriptors.',
      tryRead(() => readdirSync('/proc/self/fd').length),
    ),
    gauge(
      'process_max_fds',
      'Maximum number of open file descriptors.',
      readProcNumber('limits', /^Max open files\s+(\d+)/m),
    ),
    gauge('nodejs_heap_size_used_bytes', 'JavaScript heap in use, in bytes.', heapUsed),
    gauge('nodejs_heap_size_total_bytes', 'JavaScript heap allocated, in bytes.', heapTotal),
  ];
}

/** Returns the number that `pattern` captures in /proc/self/`file`, or undefined if that fails. */
function readProcNumber(file: string, pattern: RegExp): number | undefined {
  const match = tryRead(() => pattern.exec(readFileSync(`/proc/self/${file}`, 'utf8')));
  return match ? Number(match[1]) : undefined;
}

/**
 * Returns the result of `read`, or undefined if it throws. Reading /proc fails on systems other
 * than Linux, and when we run out of file descriptors.
 */
function tryRead<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
