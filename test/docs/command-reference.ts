// Generates src/manual/commands.md from what each command prints for `--help`.

import { wrapText } from '../../src/cli/layout.ts';
import { COMMANDS } from '../../src/program/commands.ts';
import { parseCommandLine } from '../support/fakes/cli.ts';

const INTRODUCTION = `# Commands and their options

This page is generated from each command's \`--help\`. They all take \`--socket\`,
the path of [the agent's Unix socket](security.md#the-unix-sockets).`;

const COMMON_OPTIONS = ['--socket PATH', '-h, --help'];

export function commandReference(): string {
  const agentRows = rowsOf(helpOf('agent'));
  const paragraphs = COMMANDS.flatMap((command) => paragraphsAbout(command, agentRows));
  return `${[INTRODUCTION, ...paragraphs].join('\n\n')}\n`;
}

function paragraphsAbout(command: string, agentRows: readonly string[]): string[] {
  const help = helpOf(command);
  const [usage, description] = help.split('\n\n');
  const all = rowsOf(help);
  const hasAgentOptions = command !== 'agent' && agentRows.every((row) => all.includes(row));
  const rows = hasAgentOptions ? all.filter((row) => !agentRows.includes(row)) : all;
  const summary = `${description}.${hasAgentOptions ? ' It takes all options of the agent.' : ''}`;
  const subcommands = itemsOf(help, 'Commands').map(([line]) => line!.split(' ')[2]);
  return [
    `## ${command}`,
    `\`\`\`text\n${usage}\n\`\`\``,
    wrapText(summary, 80).join('\n'),
    ...(rows.length === 0 ? [] : [['| Argument | Meaning |', '|---|---|', ...rows].join('\n')]),
    ...subcommands.flatMap((name) => paragraphsAbout(`${command} ${name}`, agentRows)),
  ];
}

function helpOf(command: string): string {
  // Without a word after it, yargs takes the command `help` for a request to list all commands.
  return parseCommandLine([...command.split(' '), 'word', '--help']).output;
}

function rowsOf(help: string): string[] {
  return [...itemsOf(help, 'Positionals'), ...itemsOf(help, 'Options')]
    .filter(([names]) => !COMMON_OPTIONS.includes(names!))
    .map(([names, text]) => `| \`${names!.replace(', ', '`, `')}\` | ${text}. |`);
}

/** The two columns under a title such as `Options:`, with wrapped lines joined again. */
function itemsOf(help: string, title: string): string[][] {
  const block = help.split('\n\n').find((part) => part.startsWith(`${title}:\n`)) ?? '';
  const [, ...lines] = block.replace(/\n {7,}/g, ' ').split('\n');
  return lines.map((line) => line.trim().split(/ {2,}/));
}
