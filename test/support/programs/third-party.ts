// Runs third-party programs that read data from agents, such as HAProxy and Prometheus. Tag the
// test with the program's name, so that Vitest skips the test if the program isn't installed (see
// ../vitest/requirements.ts).

import { spawnSync } from 'node:child_process';
import { PATH_WITH_SBIN as PATH } from '../vitest/requirements.ts';
import { captureOutput, startProgram } from './child.ts';

/** Runs a program until the test ends. Returns a function that gives its output so far. */
export function startThirdParty(program: string, args: readonly string[]): () => string {
  return captureOutput(startProgram(program, args, { env: { PATH } }));
}

/** Runs a program to completion. Returns its exit code, and its stdout followed by its stderr. */
export function runThirdParty(
  program: string,
  args: readonly string[],
  input = '',
): { readonly status: number | null; readonly said: string } {
  const { status, stdout, stderr } = spawnSync(program, args, {
    env: { PATH },
    input,
    encoding: 'utf8',
  });
  return { status, said: stdout + stderr };
}
