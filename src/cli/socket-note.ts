// Reminds a user who passed `--socket` that the commands we suggest need it too. Without it, a
// pasted command would reach a different agent, or none.
//
// We don't add the option to the suggestions, because some are meant for another host. If agents A
// and B run on one machine, a `leave` that is meant for B but names A's socket would remove A.

import { terminalWidthOf, wrapText } from './layout.ts';
import type { Io } from './output.ts';

const NOTE =
  'a suggested command needs the same --socket (or QUORATE_SOCKET), unless it is meant for another host';

/** Matches a command that talks to an agent, unless `--help` or `--socket` follows on its line. */
const AGENT_COMMAND =
  /\bquorate\s+(members|tag|wait|leave|run|failover-delay|profile|move|stop|start|drain|status|events|ui|doctor|key(?! new)|locks|voters|services)\b(?!.*--(help|socket))/;

/** Returns the note to print after `text`, or '' if `text` suggests no command that needs it. */
export function socketNote(io: Io, text: string): string {
  if (!AGENT_COMMAND.test(text)) return '';
  return `${wrapText(NOTE, terminalWidthOf(io), 'note: ').join('\n')}\n`;
}

/**
 * Returns an `Io` that prints the note after the first suggestion on standard error, if `argv` has
 * `--socket`. We don't ask yargs, because a command line that fails to parse gets suggestions too.
 */
export function withSocketNote(io: Io, argv: readonly string[]): Io {
  const options = argv.slice(0, [...argv, '--'].indexOf('--'));
  if (!options.some((word) => /^--socket(=|$)/.test(word))) return io;
  let note = '';
  const write = (text: string): void => {
    io.err.write(text);
    // Text without a final newline is a question or a progress line, which must stay last.
    if (note !== '' || !text.endsWith('\n')) return;
    note = socketNote(io, text);
    if (note !== '') io.err.write(note);
  };
  return { ...io, err: Object.create(io.err, { write: { value: write } }) };
}
