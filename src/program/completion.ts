// `quorate completion`: prints yargs's completion script. On every Tab, the script runs `quorate
// --get-yargs-completions …`.

import yargs, { type Argv } from 'yargs';
import { EXIT } from '../cli/failure.ts';
import type { Args } from '../cli/parse.ts';

export const command = 'completion [shell]';
export const describe = 'Print a shell completion script';

export const builder = (yargs: Argv) =>
  yargs
    .positional('shell', {
      choices: ['bash', 'zsh', 'fish'],
      default: 'bash',
      describe: 'bash, zsh or fish',
    })
    .example('source <(quorate completion bash)', '');

export async function handler({ io, shell }: Args<typeof builder>): Promise<number> {
  // This variable is the only way to tell yargs which shell to generate the script for.
  process.env.SHELL = shell;
  yargs()
    .scriptName('quorate')
    .completion()
    .parse('completion', (_error: unknown, _args: unknown, script: string) =>
      io.out.write(`${script}\n`),
    );
  return EXIT.done;
}
