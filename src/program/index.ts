// The entry point of the command line: runs a command and returns its exit code.

import { internalError } from '../cli/crash.ts';
import { adaptHint, EXIT, failureOf } from '../cli/failure.ts';
import { escapeText, type Io } from '../cli/output.ts';
import { type CommandLine, type CommandModule, parse } from '../cli/parse.ts';
import { namesFor } from './help/complete-names.ts';
import { COMMANDS, COMMON_COUNT, loadCommands } from './list.ts';

export { internalError } from '../cli/crash.ts';
export { type Io, processIo } from '../cli/output.ts';

/** The completion scripts call `quorate --get-yargs-completions quorate WORD…`. */
const COMPLETE = '--get-yargs-completions';

export async function main(argv: readonly string[], io: Io): Promise<number> {
  let args: CommandLine | null = null;
  try {
    const parsed = parse(
      argv.length === 0 ? ['--help'] : argv,
      await commandsFor(argv),
      io,
      COMMANDS,
    );
    if (argv.length === 0) {
      io.err.write(`${parsed.output}\n`);
      return EXIT.usage;
    }

    args = parsed.args;
    if (parsed.output !== '') io.out.write(`${parsed.output}\n`);
    if (argv[0] === COMPLETE) {
      io.out.write((await namesFor(argv.slice(2), io)).map((name) => `${name}\n`).join(''));
    }
    return await parsed.run();
  } catch (error) {
    // An error message would garble the line that the user is typing.
    if (argv[0] === COMPLETE) return EXIT.failure;
    return report(error, io, args);
  }
}

/**
 * Loads only the command being run, to keep startup fast. The short help hides all but the common
 * commands.
 */
async function commandsFor([first = 'help', second = '--help']: readonly string[]): Promise<
  CommandModule[]
> {
  const wantsCommandList =
    ['help', '--help', '-h'].includes(first) && ['--help', '-h', '--all'].includes(second);
  if (!wantsCommandList) return loadCommands(COMMANDS.includes(first) ? [first] : COMMANDS);
  const all = await loadCommands();
  return second === '--all'
    ? all
    : all.map((command, i) => (i < COMMON_COUNT ? command : { ...command, describe: false }));
}

/** The only place that turns an error into a message and an exit code. */
function report(error: unknown, io: Io, args: CommandLine | null): number {
  const failure = failureOf(error);
  if (failure !== null) {
    const hintText = args === null ? failure.hint : adaptHint(args, failure.hint);
    const hint = hintText === '' ? '' : `  → ${escapeText(hintText)}\n`;
    // Escape each line separately, to preserve the line breaks.
    io.err.write(`quorate: ${failure.message.split('\n').map(escapeText).join('\n')}\n${hint}`);
    return failure.exitCode;
  }
  io.err.write(internalError(error));
  return EXIT.failure;
}
