// Writes files on a test machine, for tests that follow the instructions on a page of the manual.

import { exampleOf } from '../markdown.ts';
import type { Machine } from './index.ts';

/** Writes `text` to `path` on the machine, and creates any missing parent directories. */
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

/**
 * Copies an example file from the manual page `topic` to `path` on the machine. The example is the
 * page's first code block that names `path` in a comment, such as `# /etc/hosts`.
 */
export function installExample(
  machine: Machine,
  topic: string,
  path: string,
  mode?: string,
): Promise<void> {
  return writeFile(machine, path, exampleOf(topic, `# ${path}\n`), mode);
}
