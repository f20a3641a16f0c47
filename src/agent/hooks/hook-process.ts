// Runs the command of a hook once. It runs without a shell unless configured, in its own process group, so that everything it started is
// killed with it. The event goes to its standard input. Its output is returned up to a limit. hooks.ts decides when it runs and how often.

import { type ChildProcess, spawn } from 'node:child_process';
import { describeErrno } from '../../base/errors.ts';
import type { HookOptions } from '../../settings/agent-options.ts';

export type HookCommand = HookOptions['command'];

export interface HookEnd {
  readonly kind: 'done' | 'failed' | 'timed-out' | 'not-started';
  /** The error in one sentence. Empty after success. */
  readonly reason: string;
  readonly output: string;
  readonly isOutputCut: boolean;
}

export interface HookRun {
  readonly ended: Promise<HookEnd>;
  /** Sends SIGKILL to the process group. */
  kill(): void;
}

export interface HookRunOptions {
  readonly env: Readonly<Record<string, string>>;
  readonly stdin: string;
  /** The time until its processes get SIGTERM. */
  readonly timeoutMs: number;
  /** The time from SIGTERM to SIGKILL. */
  readonly graceMs: number;
}

const OUTPUT_BYTES_MAX = 8 * 1024;
const LAST_WORDS_MS = 100;

export function startHook(command: HookCommand, options: HookRunOptions): HookRun {
  const [program, ...rest] =
    command.kind === 'shell' ? ['/bin/sh', '-c', command.text] : command.words;
  let child: ChildProcess;
  try {
    child = spawn(program ?? '', rest, {
      env: { ...process.env, ...options.env },
      stdio: ['pipe', 'pipe', 'pipe'],
      detached: true,
    });
  } catch (thrown) {
    return { ended: Promise.resolve(notStarted(thrown)), kill: () => {} };
  }
  const kill = (): void => killGroup(child, 'SIGKILL');
  return { ended: endOf(child, options, kill), kill };
}

function endOf(child: ChildProcess, options: HookRunOptions, kill: () => void): Promise<HookEnd> {
  return new Promise((resolve) => {
    let output = Buffer.alloc(0);
    let isTimedOut = false;
    let killTimer: NodeJS.Timeout | null = null;
    const termTimer = setTimeout(() => {
      isTimedOut = true;
      killGroup(child, 'SIGTERM');
      killTimer = setTimeout(kill, options.graceMs);
    }, options.timeoutMs);
    const settle = (kind: HookEnd['kind'], reason: string): void => {
      clearTimeout(termTimer);
      if (killTimer !== null) clearTimeout(killTimer);
      // Kill the processes that it left behind in its group.
      kill();
      child.stdout?.destroy();
      child.stderr?.destroy();
      resolve({
        kind,
        reason,
        output: output.toString('utf8', 0, OUTPUT_BYTES_MAX),
        isOutputCut: output.length > OUTPUT_BYTES_MAX,
      });
    };
    child.once('error', (error) => settle('not-started', notStarted(error).reason));
    child.once('exit', (code, signal) => {
      if (isTimedOut) return settle('timed-out', `it took longer than ${options.timeoutMs} ms`);
      const finish = (): void => {
        clearTimeout(lastWords);
        child.off('close', finish);
        if (code === 0) settle('done', '');
        else
          settle(
            'failed',
            code === null ? `it was ended by ${signal}` : `it ended with exit code ${code}`,
          );
      };
      // Wait briefly for output that is still in the pipe. A background process can keep the pipe open, so the wait is limited.
      const lastWords = setTimeout(finish, LAST_WORDS_MS);
      child.once('close', finish);
    });
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (bytes: Buffer) => {
        if (output.length <= OUTPUT_BYTES_MAX) output = Buffer.concat([output, bytes]);
      });
    // Ignore EPIPE from commands that do not read their input.
    child.stdin?.on('error', () => {});
    child.stdin?.end(options.stdin);
  });
}

function killGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    // The group has no processes left.
  }
}

function notStarted(thrown: unknown): HookEnd {
  return {
    kind: 'not-started',
    reason: `it cannot be started: ${describeErrno(thrown)}`,
    output: '',
    isOutputCut: false,
  };
}
