// Runs a program that uses the library in a separate process.

import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { bundleChild, outputOf, startProgram } from '../programs/child.ts';
import { temporaryDir } from '../temporary.ts';
import { until } from '../until.ts';

interface Program {
  readonly child: ChildProcess;
  output(): string;
  /** Waits until its output contains this text. */
  waitForOutput(text: string): Promise<void>;
}

interface Options extends SpawnOptions {
  /** The command that runs the program's file. */
  readonly node?: readonly string[];
}

/** `code` can use `locks`, `pause`, `say`, and the other names in children/program.ts. */
export async function program(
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
  const output = outputOf(child);
  return {
    child,
    output,
    waitForOutput: (text) =>
      until(() => output().includes(text), `the program says: ${text}`, 30_000),
  };
}
