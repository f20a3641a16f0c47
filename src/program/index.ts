// The entry point of the command line. commands.ts lists the commands.

import { internalErrorText } from '../cli/crash.ts';
import { EXIT, failureOf } from '../cli/failure.ts';
import { escapeText, type Io } from '../cli/output.ts';
import { parse } from '../cli/parse.ts';
import { withSocketNote } from '../cli/socket-note.ts';
import { COMMANDS, loadCommands } from './commands.ts';
import { completeNames } from './help/complete-names.ts';

export { internalErrorText } from '../cli/crash.ts';
export { type Io, processIo } from '../cli/output.ts';

/**
 * The first argument when a shell asks for completions. The completion scripts call `quorate
 * --get-yargs-completions quorate WORD…`.
 */
const COMPLETION_FLAG = '--get-yargs-completions';

const HELP_WORDS = ['help', '--help', '-help', '-h'];

/**
 * Runs the command that `argv` names, and returns its exit code. Errors are printed, not thrown.
 */
export async function main(argv: readonly string[], baseIo: Io): Promise<number> {
  const io = withSocketNote(baseIo, argv);
  try {
    if (argv.every((word) => HELP_WORDS.includes(word))) {
      const { commandList } = await import('./help/command-list.ts');
      // A bare `quorate` is a usage error, because a script may have forgotten the command.
      (argv.length === 0 ? io.err : io.out).write(await commandList());
      return argv.length === 0 ? EXIT.usage : EXIT.done;
    }
    // Load only the command being run, to keep startup fast.
    const [name = ''] = argv;
    const commands = await loadCommands(COMMANDS.includes(name) ? [name] : COMMANDS);
    // In `quorate help --join`, the option is the word to look up, so we strip its hyphens.
    const words = name === 'help' ? argv.map((word) => word.replace(/^-+(?=\w)/, '')) : argv;
    const parsed = parse(words, commands, io);
    if (parsed.output !== '') io.out.write(`${parsed.output}\n`);
    if (argv[0] === COMPLETION_FLAG) {
      io.out.write((await completeNames(argv.slice(2), io)).map((name) => `${name}\n`).join(''));
    }
    return await parsed.run();
  } catch (error) {
    // During Tab completion, an error message would garble the line that the user is typing.
    if (argv[0] === COMPLETION_FLAG) return EXIT.failure;
    return reportError(error, io);
  }
}

/**
 * Prints an error that a command has thrown, with its hint, and returns the exit code for it. An
 * error that we didn't expect is reported as a bug in quorate.
 */
function reportError(error: unknown, io: Io): number {
  const failure = failureOf(error);
  if (failure !== null) {
    const hintLines = failure.hint === '' ? [] : failure.hint.split('\n');
    const hint = hintLines.map((step) => `  → ${escapeText(step)}\n`).join('');
    // Escape each line separately, to preserve the line breaks.
    io.err.write(`quorate: ${failure.message.split('\n').map(escapeText).join('\n')}\n${hint}`);
    return failure.exitCode;
  }
  io.err.write(internalErrorText(error));
  return EXIT.failure;
}
