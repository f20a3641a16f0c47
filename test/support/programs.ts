// Runs third-party programs from Debian packages that read data from agents. If one isn't
// installed, its tests are skipped with a message.

import { spawnSync } from 'node:child_process';
import { describe } from 'vitest';
import { outputOf, startProgram } from './child.ts';

/** Administrative tools aren't on every user's PATH. */
const PATH = `${process.env.PATH}:/usr/sbin:/sbin`;

export function describeWith(program: string, tests: () => void, debianPackage = program): void {
  const isInstalled =
    spawnSync('sh', ['-c', `command -v ${program}`], { env: { PATH } }).status === 0;
  if (!isInstalled) {
    process.stderr.write(
      `skipped: ${program}: it is not installed; on Debian: apt install ${debianPackage}\n`,
    );
  }
  describe.skipIf(!isInstalled)(program, tests);
}

/** Runs a program until the test ends. Returns a function that yields its output so far. */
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
