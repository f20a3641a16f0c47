// Finds a service's processes that have left its slice, where killing the slice would miss them.
//
// A process starts in its parent's cgroup, but root can move it, as Podman does for a container.
// Resource limits are inherited too, and no move changes them. So the unit's drop-in sets
// `LimitLOCKS=`, which the kernel has ignored since 2.4.25, to a value that identifies the service.
// We call that value its mark.
//
// This is no defense against logins: `su` and `runuser` can reset the limits, which erases the
// mark. Only login-sessions.ts keeps those from outliving the lease.
//
// Docker's containers don't carry the mark, because its daemon starts them (see containers.ts).

import { createHash } from 'node:crypto';
import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { readText } from '../../base/text-file.ts';

/** Podman starts this DNS server for the first container, but all the host's containers use it. */
const SHARED_DNS_SERVER = 'aardvark-dns';

/**
 * The service's mark. It includes the machine id, because a host also sees the processes of its
 * containers, which may be quorate hosts themselves.
 */
export function markOf(service: string): number {
  const hash = createHash('sha256').update(`${readText('/etc/machine-id')}${service}`);
  return Number.parseInt(hash.digest('hex').slice(0, 12), 16);
}

/**
 * How many scans we wait for marked processes to disappear. There has to be a limit, because any
 * user can put the mark on new processes, or on one that survives SIGKILL while it waits for FUSE.
 * A killed process runs no more code, and the later scans catch children that it had just forked.
 */
const SCANS_MAX = 5;

export class EscapedProcesses {
  readonly #service: string;
  #scanCount = 0;

  constructor(service: string) {
    this.#service = service;
  }

  /** Call this once the slice is empty or has been killed. Returns whether to call it again. */
  kill(): boolean {
    const found = markedProcesses(this.#service);
    for (const pid of found) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // It has just exited.
      }
    }
    this.#scanCount = found.length > 0 && this.#scanCount < SCANS_MAX ? this.#scanCount + 1 : 0;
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
 * Faster than `readFileSync`, which matters with thousands of processes. Only these two files are
 * allowed: others, such as `stat`, can block for as long as a user likes.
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
