// Helpers for following a manual page on machines.

import { exampleOf } from '../markdown.ts';
import type { Machine } from './index.ts';

export async function writeFile(
  machine: Machine,
  path: string,
  text: string,
  mode = '644',
): Promise<void> {
  await machine.run(
    `echo ${Buffer.from(text).toString('base64')} | base64 --decode | install -D --mode=${mode} /dev/stdin ${path}`,
  );
}

/** Writes out the manual's example for `path`, which names that path in a comment. */
export function createExample(
  machine: Machine,
  topic: string,
  path: string,
  mode?: string,
): Promise<void> {
  return writeFile(machine, path, exampleOf(topic, `# ${path}\n`), mode);
}
