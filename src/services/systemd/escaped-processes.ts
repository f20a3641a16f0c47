// Finds and kills a service's processes that have left its slice, so that killing the slice
// (slice.ts) would miss them.
//
// A process starts in its parent's cgroup, but root can move it, as Podman does for a container.
// Resource limits are inherited too, and stay the same after a move. So the unit's drop-in sets
// `LimitLOCKS=`, which the kernel has ignored since 2.4.25, to a value that identifies the service.
// We call that value the service's *mark*.
//
// The mark misses two cases. `su` and `runuser` can reset the limits, so login-sessions.ts keeps
// their processes in the slice instead. And Docker's containers inherit their limits from its
// daemon (see containers.ts).

import { createHash } from 'node:crypto';
import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { readText } from '../../base/text-file.ts';

/** We spare this DNS server. Podman starts it for one container, but all the others use it too. */
const SHARED_DNS_SERVER = 'aardvark-dns';

/**
 * Returns the service's mark. It depends on the machine id, because a host also sees the processes
 * of its containers, which may be quorate hosts themselves.
 */
export function markOf(service: string): number {
  const hash = createHash('sha256').update(`${readText('/etc/machine-id')}${service}`);
  return Number.parseInt(hash.digest('hex').slice(0, 12), 16);
}

/**
 * How many times we repeat the scan while marked processes remain. Without a limit, any user could
 * keep us waiting, by marking new processes, or by marking a process that is blocked on FUSE and
 * survives SIGKILL. Giving up is safe: a killed process runs no more code, and the repeated scans
 * catch children that it had just forked.
 */
const SCANS_MAX = 5;

export class EscapedProcesses {
  readonly #service: string;
  #scanCount = 0;

  constructor(service: string) {
    this.#service = service;
  }

  /**
   * Sends SIGKILL to the marked processes, and returns whether the caller should repeat the call.
   * Call this once the slice is empty or has been killed.
   */
  kill(): boolean {
    const pids = markedProcesses(this.#service);
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // It has just exited.
      }
    }
    this.#scanCount = pids.length > 0 && this.#scanCount < SCANS_MAX ? this.#scanCount + 1 : 0;
    return this.#scanCount > 0;
  }
}

function markedProcesses(service: string): number[] {
  const mark = String(markOf(service));
  return processIds().filter((pid) => {
    return (
      /^Max file locks +(\d+) /m.exec(readProc(pid, 'limits'))?.[1] === mark &&
      readProc(pid, 'comm').trim() !== SHARED_DNS_SERVER
    );
  });
}

function processIds(): number[] {
  return readdirSync('/proc').map(Number).filter(Number.isInteger);
}

const buffer = Buffer.alloc(4096);

/**
 * Reads a file in /proc/PID, or returns '' on failure. This is faster than `readFileSync`, which
 * matters with thousands of processes. Take care before you add a file to `name`: any user can make
 * a read of `stat`, for example, block indefinitely.
 */
function readProc(pid: number, name: 'limits' | 'comm'): string {
  try {
    const file = openSync(`/proc/${pid}/${name}`, 'r');
    try {
      return buffer.toString('latin1', 0, readSync(file, buffer));
    } finally {
      closeSync(file);
    }
  } catch {
    return '';
  }
}
