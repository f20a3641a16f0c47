// Finds the processes of a service that have left its slice. A process starts in the cgroup of its parent, but root can move it: pam_systemd does
// that for a login, and podman for a container. They also inherit their limits, which no move changes. So the drop-in of the unit sets a limit
// that the kernel has ignored since version 2.4.25 (`LimitLOCKS=`). Its value identifies the service.
//
// Containers of Docker are no such processes, because its daemon starts them (containers.ts).

import { createHash } from 'node:crypto';
import { closeSync, openSync, readdirSync, readSync } from 'node:fs';
import { readText } from '../../base/text-file.ts';

/** Podman starts it for the first container with a network, and all other containers of the host use it, too. */
const SHARED = 'aardvark-dns';

/** The value of `LimitLOCKS=` for a service. It differs on each host, because this host also sees the processes of its containers. */
export function markOf(service: string): number {
  const hash = createHash('sha256').update(`${readText('/etc/machine-id')}${service}`);
  return Number.parseInt(hash.digest('hex').slice(0, 12), 16);
}

/**
 * How often to search for marked processes. There is a limit, because any user can give the mark to new processes, or to one that survives
 * SIGKILL while it waits for FUSE. A killed process executes nothing, and later searches find the children that it has just started.
 */
const SCANS_MAX = 5;

export class Strays {
  readonly #service: string;
  #scanCount = 0;

  constructor(service: string) {
    this.#service = service;
  }

  /** Call this when the slice is empty, or has been killed. Returns true if it has to be called again. */
  kill(): boolean {
    const found = markedProcesses(this.#service);
    for (const id of found) {
      try {
        process.kill(id, 'SIGKILL');
      } catch {
        // It has just ended.
      }
    }
    this.#scanCount = found.length > 0 && this.#scanCount < SCANS_MAX ? this.#scanCount + 1 : 0;
    return this.#scanCount > 0;
  }
}

function markedProcesses(service: string): number[] {
  const mark = String(markOf(service));
  return processIds().filter((id) => {
    return (
      /^Max file locks +(\d+) /m.exec(readProc(id, 'limits'))?.[1] === mark &&
      readProc(id, 'comm').trim() !== SHARED
    );
  });
}

function processIds(): number[] {
  return readdirSync('/proc').map(Number).filter(Number.isInteger);
}

const buffer = Buffer.alloc(4096);

/** Faster than `readFileSync`, because a host can have thousands of processes. Other files, such as `stat`, can block as long as a user wants. */
function readProc(id: number, name: 'limits' | 'comm'): string {
  try {
    const file = openSync(`/proc/${id}/${name}`, 'r');
    try {
      return buffer.toString('latin1', 0, readSync(file, buffer));
    } finally {
      closeSync(file);
    }
  } catch {
    return '';
  }
}
