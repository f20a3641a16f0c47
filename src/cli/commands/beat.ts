// `quorate beat NAME -- CMD…`: runs a command, and reports its exit code to the cluster. The command runs even if no agent answers.

import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Argv } from 'yargs';
import { readName } from '../../settings/values.ts';
import { EXIT, Failure } from '../failure.ts';
import { withAgent } from '../find-agent.ts';
import { durationOf, valid } from '../option-values.ts';
import { escapeText, type Io } from '../output.ts';
import { type Args, commandAfter } from '../parse.ts';
import { findProgram } from '../run/find-program.ts';

/** The voters decide within a second. */
const TIMEOUT_MS = 5000;
/** The agent may be restarting. */
const TRIES = 10;
const RETRY_MS = 1000;
const PASSED_ON = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export const command = 'beat <name>';
export const describe = 'Run a job, and report if it fails or is late';

export const builder = (yargs: Argv) =>
  yargs
    .usage(`quorate beat NAME [OPTIONS] -- COMMAND…\n\n${describe}`)
    .positional('name', { type: 'string', demandOption: true, describe: 'The name of the job' })
    .option('every', { type: 'string', describe: 'How often the job runs, such as 24h (default: as before; first 24h)' })
    .option('grace', { type: 'string', describe: 'How late it may be (default: as --every, at most 1h)' })
    .option('gone', { type: 'boolean', describe: 'The job no longer exists: do not wait for it' })
    .example('quorate beat backup --every 24h --grace 2h -- ./backup', '');

export async function handler(line: Args<typeof builder>): Promise<number> {
  const { io } = line;
  const name = valid(line, readName(line.name));
  if (line.gone) {
    await withAgent(line, io, (agent) => agent.ask('POST', `/ping/${name}/gone`), { timeoutMs: TIMEOUT_MS });
    return EXIT.done;
  }
  const [program, ...args] = commandAfter(line);
  const times = (['every', 'grace'] as const).flatMap((key) => {
    const ms = durationOf(line, key, 's');
    return ms === null ? [] : [`${key}=${ms}ms`];
  });
  const code = await ended(program, args, io);
  const target = `/ping/${name}/${code}${times.length === 0 ? '' : `?${times.join('&')}`}`;
  for (let left = TRIES; ; await sleep(RETRY_MS)) {
    try {
      await withAgent(line, io, (agent) => agent.ask('POST', target), { timeoutMs: TIMEOUT_MS });
      return code;
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      left -= 1;
      if (left > 0) continue;
      io.err.write(`quorate: cannot report that ${name} has ended: ${escapeText(error.message)}\n`);
      return code;
    }
  }
}

/** Returns the exit code that a shell would return. */
function ended(program: string, args: readonly string[], io: Io): Promise<number> {
  return new Promise((resolve) => {
    const child = spawn(program, args, { stdio: 'inherit' });
    const passOn = (signal: NodeJS.Signals): void => void child.kill(signal);
    const end = (code: number): void => {
      for (const signal of PASSED_ON) process.off(signal, passOn);
      resolve(code);
    };
    for (const signal of PASSED_ON) process.on(signal, passOn);
    child.on('error', (error: NodeJS.ErrnoException) => {
      const found = findProgram(program, io.env.PATH);
      const { reason, hint } =
        found.kind === 'found' ? { reason: error.message, hint: 'check whether it starts without `quorate beat`' } : found;
      io.err.write(`quorate: beat: cannot run '${escapeText(program)}': ${escapeText(reason)}\n  → ${escapeText(hint)}\n`);
      end(error.code === 'ENOENT' ? EXIT.notFound : EXIT.notExecutable);
    });
    child.on('exit', (code, signal) => end(code ?? 128 + constants.signals[signal!]));
  });
}
