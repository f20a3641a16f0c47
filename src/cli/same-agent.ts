// Makes the commands that we suggest reach the agent that the user chose with `--socket`. Without
// the option, a pasted hint would reach a different agent, or none.
//
// Many hints come from the agent, which doesn't know the user's command line. So hints are written
// without the option, and we insert it as they are printed. `main` does that for everything on
// standard error, and the commands that print hints as part of their output call `withSocket`.

import { shellWord } from '../base/shell-word.ts';
import { escapeText, type Io } from './output.ts';

/** These commands talk to a running agent. A bare `quorate run` in backticks is only a mention. */
const AGENT_COMMAND =
  'members|tag|wait|key(?! new)|leave|run(?!`)|locks|voters|failover-delay|profile|services|move|' +
  'stop|start|drain|status|events|ui|doctor';

/**
 * Matches the word `quorate` where it begins such a command, unless that only asks for help. The
 * text may have been wrapped between the two words.
 */
const SUGGESTION = new RegExp(
  `(?<![\\w/-])quorate(?=(?: |\\n +)(?:${AGENT_COMMAND})(?![\\w-])(?![\\w -]* --help))`,
  'g',
);

/**
 * Matches the words that introduce a command for another host, such as "run this on n2: " or "on
 * each host: ". A hint has to be phrased in one of these ways, or it gets our own socket.
 */
const ON_ANOTHER_HOST = /(?:run\s+this|\u2192|[.,;]|then)\s+on\s(?:[^:.]|\.\S)*:\s+(?:sudo )?$/i;

/**
 * Returns `text` with `--socket` inserted into each command that it suggests. A command for another
 * host gets the placeholder PATH, because we don't know that host's socket. If several agents share
 * a machine, ours would be harmful: a `leave` that is meant for n2 would remove n1.
 */
export function withSocket(socket: string | undefined, text: string): string {
  if (socket === undefined) return text;
  return text.replace(SUGGESTION, (_, offset: number) => {
    const isForAnotherHost = ON_ANOTHER_HOST.test(text.slice(0, offset));
    return `quorate --socket ${isForAnotherHost ? 'PATH' : escapeText(shellWord(socket))}`;
  });
}

/** Returns an `Io` that applies `withSocket` to all messages, if `argv` names a socket. */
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

/** We look for the option ourselves, because a command line that can't be parsed gets hints too. */
function socketIn(argv: readonly string[]): string | undefined {
  const words = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
  const index = words.findLastIndex((word) => /^--socket(=|$)/.test(word));
  const option = words[index];
  return option === '--socket' ? words[index + 1] : option?.slice('--socket='.length);
}
