// Runs code that uses the library, in a process of its own.

import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { bundleChild, captureOutput, startProgram } from '../programs/child.ts';
import { temporaryDir } from '../temporary.ts';
import { until } from '../until.ts';

interface Program {
  readonly child: ChildProcess;
  /** Returns what the program has printed so far, on both stdout and stderr. */
  output(): string;
  /** Waits until the program's output contains `text`. */
  waitForOutput(text: string): Promise<void>;
}

interface Options extends SpawnOptions {
  /** The command that runs the program's file. Default: this Node, without flags. */
  readonly node?: readonly string[];
}

/**
 * Starts a process that connects to the agent at `socketPath` and runs `code` as the body of an
 * async function. The code can use `locks`, `pause`, `say`, and the other names in
 * children/program.ts. The process is killed when the test ends.
 */
export async function startLibraryProgram(
  socketPath: string,
  code: string,
  { node = [process.execPath], ...options }: Options = {},
): Promise<Program> {
  const [command, ...args] = [
    ...node,
    await bundleChild('program', temporaryDir()),
    socketPath,
    code,
  ];
  const child = startProgram(command, args, options);
  const output = captureOutput(child);
  return {
    child,
    output,
    waitForOutput: (text) =>
      until(() => output().includes(text), `the program says: ${text}`, 30_000),
  };
}
