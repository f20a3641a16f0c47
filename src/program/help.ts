// `quorate help TOPIC`: prints a page of the manual, or a command's help. A bare `quorate help` is
// in help/command-list.ts.

import type { Argv } from 'yargs';
import { nearest } from '../base/nearest.ts';
import { EXIT, Failure } from '../cli/failure.ts';
import { manualPages } from '../cli/manual.ts';
import { type Args, type CommandModule, defineCommand, parse } from '../cli/parse.ts';
import { manPage } from './help/man-page.ts';
import { renderPage } from './help/render-page.ts';

type LoadCommands = (names: readonly string[]) => Promise<CommandModule[]>;

/**
 * The command list includes this command, so importing it would be a cycle. It passes us its loader
 * instead.
 */
export function helpCommand(
  commands: readonly string[],
  loadCommands: LoadCommands,
): CommandModule {
  return defineCommand({
    command: 'help [topic]',
    describe: 'Show a page of the manual',
    builder,
    handler: (args) => printHelp(args, commands, loadCommands),
  });
}

/** Subjects that people look for, and the page that covers each. */
const PAGE_ABOUT = new Map([
  ['gossip', 'members'],
  ['membership', 'members'],
  ['tags', 'members'],
  ['join', 'start'],
  ['seeds', 'voters'],
  ['quorum', 'voters'],
  ['lock', 'run'],
  ['jobs', 'run'],
  ['leader', 'run'],
  ['fencing', 'partitions'],
  ['hooks', 'alerts'],
  ['metrics', 'monitor'],
]);

const builder = (yargs: Argv) =>
  yargs
    .positional('topic', { type: 'string', describe: 'A page of the manual, or a command' })

    .example('quorate help services', '');

async function printHelp(
  { io, topic = '' }: Args<typeof builder>,
  commands: readonly string[],
  loadCommands: LoadCommands,
): Promise<number> {
  const helpOf = async (name: string): Promise<string> =>
    `${parse([name, '--help'], await loadCommands([name]), io).output}\n`;

  // scripts/build.mjs uses this unlisted topic to generate the man page.
  if (topic === 'man') {
    const helpTexts = await Promise.all(
      commands.map(async (name) => [name, await helpOf(name)] as const),
    );
    io.out.write(manPage(helpTexts, manualPages()));
    return EXIT.done;
  }

  const pages = manualPages();
  // People type `upgrade` for the page `upgrades`.
  const page = pages.get(topic) ?? pages.get(`${topic}s`) ?? pages.get(PAGE_ABOUT.get(topic) ?? '');
  if (page === undefined && !commands.includes(topic)) {
    const suggestion = nearest(topic, [...pages.keys(), ...commands]);
    const hint = `${suggestion === null ? '' : `did you mean: quorate help ${suggestion}? `}topics: ${[...pages.keys()].join(', ')}`;
    throw new Failure(EXIT.usage, `there is no command or page '${topic}'`, hint);
  }
  io.out.write(page === undefined ? await helpOf(topic) : renderPage(page));
  return EXIT.done;
}
