// Follows a page of the manual on machines.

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

/** Creates the file whose path is in a comment of an example. */
export function createExample(
  machine: Machine,
  topic: string,
  path: string,
  mode?: string,
): Promise<void> {
  return writeFile(machine, path, exampleOf(topic, `# ${path}\n`), mode);
}
