// Finds and kills the processes that have left a service's cgroup, its *slice* (slice.ts). Killing
// the slice would miss them.
//
// A process starts in its parent's cgroup, but root can move it, as Podman does for a container.
// Resource limits are inherited too, and survive such a move. So we set the unit's `LimitLOCKS=` to
// a value that identifies the service, called its *mark*. This is harmless, because Linux has
// ignored that limit since 2.4.25.
//
// The mark misses two cases:
//
// - `su` and `runuser` can reset the limits. login-sessions.ts keeps their processes in the slice.
// - Docker's containers inherit their limits from Docker's daemon (see containers.ts).

import { createHash } from 'node:crypto';
import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { readText } from '../../base/text-file.ts';

/**
 * Podman's DNS server, which we don't kill. It inherits the mark of the service that happens to
 * start it, but serves other containers too.
 */
const SHARED_DNS_SERVER = 'aardvark-dns';

/**
 * Returns the service's mark. A container on this host may itself be a quorate host with the same
 * service, and we can see its processes. We hash in the machine id so that their mark differs from
 * ours.
 */
export function markOf(service: string): number {
  const hash = createHash('sha256').update(`${readText('/etc/machine-id')}${service}`);
  return Number.parseInt(hash.digest('hex').slice(0, 12), 16);
}

/**
 * The maximum number of times that we repeat the scan while marked processes remain. The repeats
 * catch children that were forked just before a kill. We needn't wait for a killed process to
 * disappear, because it runs no more code.
 *
 * Any user can put the mark on a process. Without a limit, a user could keep us scanning forever,
 * by starting more and more marked processes, or one that is blocked on FUSE and survives SIGKILL.
 */
const RESCANS_MAX = 5;

export class EscapedProcesses {
  readonly #service: string;
  #rescanCount = 0;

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
    this.#rescanCount =
      pids.length > 0 && this.#rescanCount < RESCANS_MAX ? this.#rescanCount + 1 : 0;
    return this.#rescanCount > 0;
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

const procReadBuffer = Buffer.alloc(4096);

/**
 * Reads a file in /proc/PID, or returns '' on failure. This is faster than `readFileSync`, which
 * matters with thousands of processes. Take care before you allow other files: any user can make a
 * read of `stat`, for example, block indefinitely.
 */
function readProc(pid: number, name: 'limits' | 'comm'): string {
  try {
    const file = openSync(`/proc/${pid}/${name}`, 'r');
    try {
      return procReadBuffer.toString('latin1', 0, readSync(file, procReadBuffer));
    } finally {
      closeSync(file);
    }
  } catch {
    return '';
  }
}
