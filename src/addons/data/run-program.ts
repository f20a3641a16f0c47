// Runs the programs that copy data. None of them blocks this process.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants, setPriority } from 'node:os';
import { buffer } from 'node:stream/consumers';

/** Returns what the program prints. If it fails, throws an Error with the first line of its error output. */
export async function outputOf(program: string, args: readonly string[]): Promise<Buffer> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });
  const closed = once(child, 'close');
  const [output, errors, [code]] = await Promise.all([buffer(child.stdout), buffer(child.stderr), closed]);
  if (code === 0) return output;
  throw new Error(errors.toString().trim().split('\n')[0] || `${program} ended with ${code}`);
}

/** The agent and the services have priority over this program. */
export function giveWay({ pid }: ChildProcess): void {
  if (pid !== undefined) setPriority(pid, constants.priority.PRIORITY_BELOW_NORMAL);
}
