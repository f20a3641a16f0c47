// Limits on memory and processes, like those of a container. They need the tag `limits`.

import { mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { onTestFinished, vi } from 'vitest';

const FILES = { memory: 'memory.limit_in_bytes', pids: 'pids.max' };

/** Creates a cgroup for one test. It is below our own, so that our own limits still apply. */
export function newLimit(controller: keyof typeof FILES, max: string) {
  const [, own] = new RegExp(`:${controller}:(.*)`).exec(
    readFileSync('/proc/self/cgroup', 'utf8'),
  )!;
  const parent = `/sys/fs/cgroup/${controller}${own}`;
  const path = mkdtempSync(`${parent}/quorate-`);
  onTestFinished(() =>
    vi.waitFor(() => {
      moveProcesses(path, parent);
      rmdirSync(path);
    }, 10_000),
  );
  writeFileSync(`${path}/${FILES[controller]}`, max);
  return {
    /** A command prefix that starts a program under the limit. */
    via: ['sh', '-ec', 'echo $$ >"$0/cgroup.procs"; exec "$@"', path],
    /** Limits the processes that are in another cgroup now. Only their new memory counts. */
    applyTo: (cgroup: string): void => moveProcesses(cgroup, path),
  };
}

function moveProcesses(from: string, to: string): void {
  try {
    for (const pid of readFileSync(`${from}/cgroup.procs`, 'utf8').match(/\d+/g) ?? []) {
      writeFileSync(`${to}/cgroup.procs`, pid);
    }
  } catch {
    // A process or its cgroup has just ended, so callers have to repeat this.
  }
}
