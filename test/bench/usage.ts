// The CPU time that a process has used so far.

import { readFileSync } from 'node:fs';

/** USER_HZ. It is 100 on every Linux that supports Node. */
const TICKS_PER_SECOND = 100;

/** User and system time. */
export function cpuSeconds(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The command name may contain spaces. The counters follow its closing bracket.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}
