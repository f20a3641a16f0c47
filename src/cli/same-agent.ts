// A user who chose an agent with `--socket`, and then copies a suggested command that lacks the
// option, would reach a different agent or none.

import { shellWord } from '../base/shell-word.ts';
import { isFoundByDefault } from './find-agent.ts';
import { escapeText, type Io } from './output.ts';
import type { CommandLine } from './parse.ts';

/** Appends the user's `--socket`, if any, to a command that we suggest. */
export function withSocket({ socket }: Pick<CommandLine, 'socket'>, command: string): string {
  return socket === undefined ? command : `${command} --socket ${shellWord(socket)}`;
}

/**
 * Follows hints that were written without knowing the command line, such as the agent's. It's meant
 * for a person who is about to type, so it only appears on a terminal.
 */
export function remindOfSocket({ socket }: CommandLine, { err, env, uid }: Io): void {
  if (socket === undefined || !err.isTerminal || isFoundByDefault(socket, env, uid)) return;
  err.write(`(commands for this agent need --socket ${escapeText(shellWord(socket))})\n`);
}
