// Follows a page of the manual on machines.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readPage } from '../markdown.ts';
import type { Machine } from './index.ts';

/** The code block of this page that contains this text. */
export function exampleOf(topic: string, part: string): string {
  const { blocks } = readPage(readFileSync(join(import.meta.dirname, `../../../src/manual/${topic}.md`), 'utf8'));
  const block = blocks.find(({ text }) => text.includes(part));
  if (block === undefined) throw new Error(`${topic}.md has no example with: ${part}`);
  return block.text;
}

export async function writeFile(machine: Machine, path: string, text: string, mode = '644'): Promise<void> {
  await machine.run(`echo ${Buffer.from(text).toString('base64')} | base64 --decode | install -D --mode=${mode} /dev/stdin ${path}`);
}

/** Creates the file whose path is in a comment of an example. */
export function createExample(machine: Machine, topic: string, path: string): Promise<void> {
  return writeFile(machine, path, exampleOf(topic, `# ${path}\n`));
}
