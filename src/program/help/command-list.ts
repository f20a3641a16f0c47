// Builds the text of `quorate --help`. Yargs would print all commands in one long list, and we want
// to group them under headings.

import { wrapText } from '../../cli/layout.ts';
import { manualPages } from '../../cli/manual.ts';
import { COMMAND_GROUPS, COMMANDS, loadCommands } from '../commands.ts';

const LINE_WIDTH = 80;
const INTRODUCTION =
  'Keeps a list of the live hosts in a cluster, by gossip. On top of that, it provides locks, and services that run on one host at a time.';

export async function commandList(): Promise<string> {
  const nameWidth = Math.max(...COMMANDS.map(({ length }) => length));
  const lines = ['quorate COMMAND', '', ...wrapText(INTRODUCTION, LINE_WIDTH)];
  for (const [title, loaders] of Object.entries(COMMAND_GROUPS)) {
    const names = Object.keys(loaders);
    const commands = await loadCommands(names);
    if (names.length > 0) lines.push('', title);
    lines.push(...names.map((name, i) => `  ${name.padEnd(nameWidth)}  ${commands[i]!.describe}`));
  }
  lines.push(
    '',
    'To try it out:        quorate agent --dev',
    "A command's options:  quorate COMMAND --help",
    'The manual:           quorate help TOPIC',
    'What a word means:    quorate help WORD',
    '',
    ...wrapText([...manualPages().keys()].join(', '), LINE_WIDTH, 'Topics: '),
  );
  return `${lines.join('\n')}\n`;
}
