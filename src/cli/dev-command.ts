// `quorate agent --dev -- npm test`: an agent that runs only as long as a command, for integration tests.

import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { EXIT, Failure } from './failure.ts';
import type { CommandLine } from './parse.ts';

export interface DevCommand {
  /** The exit code of the command, as in a shell. */
  readonly ended: Promise<number>;
  stop(): void;
}

/** The words after `--`. Null: there are none. */
export function devCommandOf({ '--': words = [] }: Pick<CommandLine, '--'>, isDev: boolean): readonly string[] | null {
  const command = [words].flat().map(String);
  if (command.length === 0) return null;
  if (isDev) return command;
  throw new Failure(
    EXIT.usage,
    'agent: a command after -- needs --dev',
    'to run a command on one host at a time: quorate run --lock NAME -- COMMAND',
  );
}

/** The library and `quorate` find this agent in the command. */
export function startDevCommand([program = '', ...args]: readonly string[], socketPath: string): DevCommand {
  const child = spawn(program, args, { stdio: 'inherit', env: { ...process.env, QUORATE_SOCKET: socketPath } });
  const ended = new Promise<number>((resolve, reject) => {
    child.once('error', ({ message }) =>
      reject(new Failure(EXIT.notFound, `agent: cannot run '${program}': ${message}`, 'check its name')),
    );
    child.once('exit', (code, signal) => resolve(code ?? 128 + constants.signals[signal!]));
  });
  return { ended, stop: () => void child.kill('SIGTERM') };
}
