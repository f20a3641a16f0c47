// Inspects processes through /proc. The file /proc/PID/stat starts with `PID (NAME) STATE`, where
// STATE is one letter.

import { readText } from '../../../src/base/text-file.ts';

/**
 * Returns whether the process is still running. A zombie counts as dead. In a container, the init
 * process may never reap a zombie, so a test that waited for it to disappear would hang.
 */
export function isAlive(pid: number | string): boolean {
  return /\) [^ZX] [^)]*$/.test(readText(`/proc/${pid}/stat`));
}

/** Returns whether the process is blocked in an interruptible wait (state S), such as a read. */
export function isSleeping(pid: number): boolean {
  return /\) S [^)]*$/.test(readText(`/proc/${pid}/stat`));
}

/** Returns the ids of the child processes that the process's main thread has started. */
export function childrenOf(pid: number | undefined): number[] {
  return readText(`/proc/${pid}/task/${pid}/children`).split(' ').filter(Boolean).map(Number);
}
