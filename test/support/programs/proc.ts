// Inspects processes through /proc.

import { readText } from '../../../src/base/text-file.ts';

/** Zombies count as dead, because a container's init process may never reap them. */
export function isAlive(pid: number | string): boolean {
  return /\) [^ZX] [^)]*$/.test(readText(`/proc/${pid}/stat`));
}

export function isSleeping(pid: number): boolean {
  return /\) S [^)]*$/.test(readText(`/proc/${pid}/stat`));
}

export function childrenOf(pid: number | undefined): number[] {
  return readText(`/proc/${pid}/task/${pid}/children`).split(' ').filter(Boolean).map(Number);
}
