// Runs a command in the foreground, as a shell would, for `quorate agent --dev -- npm test`. Unlike
// with `quorate run`, the command holds no lease, so nothing has to kill it at a deadline.

import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { EXIT } from '../../cli/failure.ts';
import { findProgram } from '../../cli/find-program.ts';
import { escapeText, type Io } from '../../cli/output.ts';

/**
 * Starts a program that shares our stdin, stdout and stderr. `ended` resolves with the exit code
 * that a shell would report. `subcommand`, such as `agent`, appears in the error that we print if
 * the program can't be started.
 */
export function startInForeground(
  subcommand: string,
  [program = '', ...args]: readonly string[],
  { env, err }: Pick<Io, 'env' | 'err'>,
): { readonly child: ChildProcess; readonly ended: Promise<number> } {
  const child = spawn(program, args, { stdio: 'inherit', env });
  const ended = new Promise<number>((resolve) => {
    child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
      const lookup = findProgram(program, env.PATH);
      const { reason, hint } =
        lookup.kind === 'found'
          ? { reason: message, hint: `check whether it starts without \`quorate ${subcommand}\`` }
          : lookup;
      err.write(
        `quorate: ${subcommand}: cannot run '${escapeText(program)}': ${escapeText(reason)}\n  → ${escapeText(hint)}\n`,
      );
      resolve(code === 'ENOENT' ? EXIT.notFound : EXIT.notExecutable);
    });
    child.on('exit', (code, signal) => resolve(code ?? 128 + constants.signals[signal!]));
  });
  return { child, ended };
}
