// Finds the processes of a service that have left its slice. A process starts in the cgroup of its parent, but root can move it: pam_systemd does
// that for a login, and podman for a container. They also inherit their limits, which no move changes. So the drop-in of the unit sets a limit
// that the kernel has ignored since version 2.4.25 (`LimitLOCKS=`). Its value identifies the service.
//
// Containers of Docker are no such processes, because its daemon starts them (containers.ts).

import { createHash } from 'node:crypto';
import { closeSync, mkdirSync, openSync, readdirSync, readSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readText } from '../../base/file.ts';
import { Slice } from './slice.ts';

/** Podman starts it for the first container with a network, and all other containers of the host use it, too. */
const SHARED = 'aardvark-dns';

/** Differs on each host, because this host also sees the processes of its containers. */
export function markOf(service: string): number {
  const hash = createHash('sha256').update(`${readText('/etc/machine-id')}${service}`);
  return Number.parseInt(hash.digest('hex').slice(0, 12), 16);
}

/**
 * Every user can give this mark to processes of his own, again and again. So all marked processes are killed, but one only counts if it was seen in
 * the first looks. In these, the processes of the service are killed, also those that they start meanwhile.
 */
const LOOKS = 5;

export class Strays {
  readonly #service: string;
  /** Since the last end of all. */
  readonly #counted = new Set<string>();
  #looks = 0;

  constructor(service: string) {
    this.#service = service;
  }

  /** Call this when the slice is empty, or has been killed. Returns false if no such process exists any more. */
  kill(): boolean {
    const living = markedProcesses(this.#service).flatMap((id) => this.#kill(id));
    this.#looks += 1;
    if (this.#looks <= LOOKS) for (const process of living) this.#counted.add(process);
    if (living.some((process) => this.#counted.has(process))) return true;
    this.#counted.clear();
    this.#looks = 0;
    return false;
  }

  /** Returns its id and start time if it still exists. */
  #kill(id: number): string[] {
    const [, state, startTime] = /\) (\S)(?: \S+){18} (\d+)/s.exec(readProc(id, 'stat')) ?? [];
    try {
      process.kill(id, 'SIGKILL');
    } catch {
      // It has just ended.
    }
    // t: a debugger can hold a killed process before its end for ever. It executes nothing any more.
    return state === undefined || 'ZXt'.includes(state) ? [] : [`${id} ${startTime}`];
  }
}

/** Moves such processes back, so that the whole service stands still for a copy of its data. */
export function gatherStrays(service: string): void {
  const { path, name } = new Slice(service);
  const strays = markedProcesses(service).filter((id) => !readProc(id, 'cgroup').includes(`/${name}/`));
  if (strays.length === 0) return;
  mkdirSync(join(path, 'strays'), { recursive: true });
  for (const id of strays) {
    try {
      writeFileSync(join(path, 'strays/cgroup.procs'), String(id));
    } catch {
      // It has just ended.
    }
  }
}

function markedProcesses(service: string): number[] {
  const mark = String(markOf(service));
  return processIds().filter((id) => {
    return /^Max file locks +(\d+) /m.exec(readProc(id, 'limits'))?.[1] === mark && readProc(id, 'comm').trim() !== SHARED;
  });
}

function processIds(): number[] {
  return readdirSync('/proc').map(Number).filter(Number.isInteger);
}

const buffer = Buffer.alloc(4096);

/** Faster than `readFileSync`, because a host can have thousands of processes. */
function readProc(id: number, name: string): string {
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
