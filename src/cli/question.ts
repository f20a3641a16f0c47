// The question before a change that can do harm, with `--yes` for scripts.

import { EXIT, Failure } from './failure.ts';
import { escapeText, type Io } from './output.ts';

/** `command`: the one that asks. Throws a Failure if nobody can answer. */
export async function isAgreed(io: Io, question: string, command: string): Promise<boolean> {
  io.err.write(`${escapeText(question)} [y/N] `);
  const answer = await io.readLine();
  if (answer === null)
    throw new Failure(
      EXIT.usage,
      'nobody answered, so nothing was changed',
      `without a question: ${command} --yes`,
    );
  if (/^y(es)?$/i.test(answer.trim())) return true;
  io.err.write('nothing was changed\n');
  return false;
}
