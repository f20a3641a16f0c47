// `quorate help WORD`: prints a page of the manual, a command's help, or what the manual says about
// the word. For `quorate help` without a word, see help/command-list.ts.

import type { Argv } from 'yargs';
import { nearest } from '../base/nearest.ts';
import { EXIT, Failure } from '../cli/failure.ts';
import { manualPages } from '../cli/manual.ts';
import { type Args, type CommandModule, defineCommand, parse } from '../cli/parse.ts';
import { lookUp } from './help/look-up.ts';
import { manPage } from './help/man-page.ts';
import { renderPage } from './help/render-page.ts';
import { sectionsOf } from './help/sections.ts';

type LoadCommands = (names: readonly string[]) => Promise<CommandModule[]>;

/**
 * Returns the `help` command. The command names and their loader are arguments, because importing
 * them from commands.ts would create an import cycle.
 */
export function helpCommand(
  commandNames: readonly string[],
  loadCommands: LoadCommands,
): CommandModule {
  return defineCommand({
    command: 'help [words..]',
    describe: 'Look up a word, or show a page of the manual',
    builder,
    handler: (args) => printHelp(args, commandNames, loadCommands),
  });
}

const builder = (yargs: Argv) =>
  yargs
    .positional('words', {
      type: 'string',
      array: true,
      describe: 'A page, command, term, code, metric, event, log message, field or setting',
    })
    .example('quorate help services', '')
    .example('quorate help no-majority', '');

async function printHelp(
  { io, words = [] }: Args<typeof builder>,
  commandNames: readonly string[],
  loadCommands: LoadCommands,
): Promise<number> {
  const topic = words.join(' ');
  const helpOf = async (name: string): Promise<string> =>
    `${parse([name, '--help'], await loadCommands([name]), io).output}\n`;

  // scripts/build.mjs uses this unlisted topic to generate the man page.
  if (topic === 'man') {
    const helpTexts = await Promise.all(
      commandNames.map(async (name) => [name, await helpOf(name)] as const),
    );
    io.out.write(manPage(helpTexts, manualPages()));
    return EXIT.done;
  }

  const pages = manualPages();
  const page = pages.get(topic);
  if (page !== undefined) io.out.write(renderPage(page));
  else if (commandNames.includes(topic)) io.out.write(await helpOf(topic));
  else io.out.write(explain(topic, pages, commandNames));
  return EXIT.done;
}

/**
 * Returns what the manual says about `word`. If it says nothing, we throw a Failure that lists the
 * pages and may suggest a similar word.
 */
function explain(
  word: string,
  pages: ReadonlyMap<string, string>,
  commandNames: readonly string[],
): string {
  const sections = sectionsOf(pages);
  const text = lookUp(word, sections);
  if (text !== null) return text;

  const names = sections.flatMap(({ definitions }) =>
    definitions.flatMap((definition) => definition.names),
  );
  const suggestion = nearest(word, [...pages.keys(), ...commandNames, ...names]);
  const guess = suggestion === null ? '' : `did you mean: quorate help ${suggestion}? `;
  const hint = `${guess}topics: ${[...pages.keys()].join(', ')}`;
  throw new Failure(EXIT.usage, `the manual does not mention '${word}'`, hint);
}
