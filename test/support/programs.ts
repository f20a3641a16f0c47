// Other programs that read data from agents, from Debian packages. If one is missing, its tests are skipped with a message.

import { spawnSync } from 'node:child_process';
import { describe } from 'vitest';
import { outputOf, startProgram } from './child.ts';

/** Programs for administrators are not in every user's PATH. */
const PATH = `${process.env.PATH}:/usr/sbin:/sbin`;

export function describeWith(program: string, tests: () => void): void {
  const isThere = spawnSync('sh', ['-c', `command -v ${program}`], { env: { PATH } }).status === 0;
  if (!isThere)
    process.stderr.write(
      `skipped: ${program}: it is not installed; on Debian: apt install ${program}\n`,
    );
  describe.skipIf(!isThere)(program, tests);
}

/** Runs until the test ends. Returns a function that gives its output so far. */
export function begin(program: string, args: readonly string[]): () => string {
  return outputOf(startProgram(program, args, { env: { PATH } }));
}

/** Runs a program and returns its exit code and output. */
export function ran(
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
