// Runs a helper program, such as `systemctl` or `ip`, with a timeout that we can rely on.
//
// The timeout of Node's `execFile` only sends a signal, and then still waits for the exit. A
// program that is blocked on a hung disk never exits, so its caller would wait forever, perhaps
// while holding a lock.

import { execFile } from 'node:child_process';
import { basename } from 'node:path';
import type { Refusal } from './pure/refusal.ts';

export interface ProgramResult {
  /** Why the program failed, which is usually its standard error, or null if it succeeded. */
  readonly problem: Refusal;
  readonly output: string;
}

interface ProgramOptions {
  /** We kill the program after this long. 0 means no timeout. */
  readonly timeoutMs: number;
  readonly env?: NodeJS.ProcessEnv;
}

/**
 * How long we still wait for a program after its timeout. If this process was paused, the program
 * may have succeeded in time, and we just haven't read its result yet.
 */
const EXIT_WAIT_MS = 1000;
/** The most output that we accept. `systemctl show` prints a lot for hundreds of units. */
const OUTPUT_BYTES_MAX = 64 * 2 ** 20;

/** Runs a program. It never rejects: a failure to start is a `problem` like any other. */
export async function runProgram(
  program: string,
  args: readonly string[],
  { timeoutMs, env = process.env }: ProgramOptions,
): Promise<ProgramResult> {
  let timer: NodeJS.Timeout | undefined;
  try {
    return await new Promise((resolve) => {
      const timedOut = `${basename(program)} did not finish within ${timeoutMs / 1000} s`;
      const options = { env, maxBuffer: OUTPUT_BYTES_MAX };
      const child = execFile(program, args, options, (error, output, stderr) => {
        if (error === null) return resolve({ problem: null, output });
        resolve({ problem: error.killed ? timedOut : stderr.trim() || error.message, output });
      });
      if (timeoutMs === 0) return;
      timer = setTimeout(() => {
        child.kill('SIGKILL');
        timer = setTimeout(() => resolve({ problem: timedOut, output: '' }), EXIT_WAIT_MS);
      }, timeoutMs);
    });
  } catch (error) {
    // `execFile` throws some errors, such as a lack of memory, instead of passing them on.
    return { problem: (error as Error).message, output: '' };
  } finally {
    clearTimeout(timer);
  }
}
