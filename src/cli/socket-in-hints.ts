// Makes the commands that we suggest reach the agent that the user chose with `--socket`. Without
// the option, a pasted hint would reach a different agent, or none.
//
// Many hints come from the agent, which doesn't know the user's command line. So hints are written
// without the option, and we insert it as they are printed. program/index.ts arranges that for
// standard error, and a command that prints hints on standard output calls `withSocket` itself.

import { shellWord } from '../base/shell-word.ts';
import { escapeText, type Io } from './output.ts';

/**
 * Patterns for the commands that talk to a running agent, and therefore need `--socket`. We skip
 * `quorate run` if a backtick follows, because then the text only mentions the command.
 */
const AGENT_COMMANDS = [
  'members|tag|wait|leave|run(?!`)|failover-delay|profile|move|stop|start|drain|status|events|ui|doctor',
  'key(?! new)(?: (?:rotate|add|use|drop))?',
  'locks(?: forget)?',
  'voters(?: (?:add|remove|recover))?',
  'services(?: (?:add|fetch|remove|spread))?',
];

/**
 * Matches one of AGENT_COMMANDS up to its arguments, unless it only asks for help or already has
 * `--socket`. The text may have been wrapped after the word `quorate`.
 */
const SUGGESTED_COMMAND = new RegExp(
  `(?<![\\w/-])quorate(?: |\\n +)(?:${AGENT_COMMANDS.join('|')})(?![\\w-])(?![\\w -]* --(?:help|socket))`,
  'g',
);

// We recognize a hint for another host by its wording. When you write such a hint, make it match
// one of the next two patterns, or it will get this host's socket.

/** Matches words before a command, as in "run this on n2: " or "on each host: ". */
const ANOTHER_HOST_BEFORE =
  /(?:(?:run\s+this|\u2192|[.,;]|then)\s+(?:on\s|there)|\son\s+(?:each|one\s+of)\b)(?:[^:.]|\.\S)*:\s+(?:sudo )?$/i;
/** Matches words after a command, as in "quorate status on n2" or "`quorate status` there". */
const ANOTHER_HOST_AFTER = /^[^.,;:\n]* (?:there\b|on (?!this ))/;

/**
 * Returns `text` with `--socket` inserted into each command that it suggests. A command for another
 * host gets the placeholder PATH, because we don't know that host's socket. Inserting our own path
 * could do harm if several agents share a machine: a `leave` that is meant for n2 would remove n1.
 */
export function withSocket(socket: string | undefined, text: string): string {
  if (socket === undefined) return text;
  return text.replace(SUGGESTED_COMMAND, (command: string, offset: number) => {
    const isForAnotherHost =
      ANOTHER_HOST_BEFORE.test(text.slice(0, offset)) ||
      ANOTHER_HOST_AFTER.test(text.slice(offset + command.length));
    return `${command} --socket ${isForAnotherHost ? 'PATH' : escapeText(shellWord(socket))}`;
  });
}

/** Returns an `Io` that applies `withSocket` to standard error, if `argv` names a socket. */
export function withSocketInMessages(io: Io, argv: readonly string[]): Io {
  const socket = socketIn(argv);
  if (socket === undefined) return io;
  const { err } = io;
  return {
    ...io,
    err: {
      get isTerminal() {
        return err.isTerminal;
      },
      get columns() {
        return err.columns;
      },
      write: (text) => err.write(withSocket(socket, text)),
      verbatim: err,
    },
  };
}

/**
 * Returns the value of `--socket` in `argv`. We can't rely on yargs for this, because the hints for
 * a command line that fails to parse need the option too.
 */
function socketIn(argv: readonly string[]): string | undefined {
  const words = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
  const index = words.findLastIndex((word) => /^--socket(=|$)/.test(word));
  const option = words[index];
  return option === '--socket' ? words[index + 1] : option?.slice('--socket='.length);
}
