// Adds the user's `--socket` to the commands that our hints suggest. Without it, a pasted command
// would reach a different agent, or none.
//
// Many hints come from the agent, which doesn't know the user's command line. So we insert the
// option as the hints are printed. For standard error, program/index.ts arranges that. Code that
// prints hints on standard output must call `withSocketFlag` itself.

import { shellWord } from '../base/shell-word.ts';
import { escapeText, type Io } from './output.ts';

/**
 * Patterns for the commands that need `--socket`, because they talk to a running agent. We skip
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
 * Matches one of AGENT_COMMANDS, without its arguments. A line break may follow the word `quorate`.
 * There is no match if `--help` or `--socket` follows, directly or after plain words and options.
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
 * could do harm. If agents A and B run on one machine, a `leave` that is meant for B but names A's
 * socket would remove A.
 */
export function withSocketFlag(socket: string | undefined, text: string): string {
  if (socket === undefined) return text;
  return text.replace(SUGGESTED_COMMAND, (command: string, offset: number) => {
    const isForAnotherHost =
      ANOTHER_HOST_BEFORE.test(text.slice(0, offset)) ||
      ANOTHER_HOST_AFTER.test(text.slice(offset + command.length));
    return `${command} --socket ${isForAnotherHost ? 'PATH' : escapeText(shellWord(socket))}`;
  });
}

/** Returns an `Io` that applies `withSocketFlag` to standard error, if `argv` has `--socket`. */
export function withSocketFlagInHints(io: Io, argv: readonly string[]): Io {
  const socket = socketFlagValue(argv);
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
      write: (text) => err.write(withSocketFlag(socket, text)),
      verbatim: err,
    },
  };
}

/**
 * Returns the value of `--socket` in `argv`. We don't use yargs, because we need the value even if
 * the command line fails to parse.
 */
function socketFlagValue(argv: readonly string[]): string | undefined {
  const words = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
  const index = words.findLastIndex((word) => /^--socket(=|$)/.test(word));
  const option = words[index];
  return option === '--socket' ? words[index + 1] : option?.slice('--socket='.length);
}
