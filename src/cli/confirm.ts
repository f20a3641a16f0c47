// Asks for confirmation before a change that could do harm. Scripts pass `--yes` instead.

import { EXIT, Failure } from './failure.ts';
import { escapeText, type Io } from './output.ts';

/**
 * Asks a yes-or-no question, and throws a Failure unless the user says yes. If the input ends
 * without an answer, the Failure suggests running `command` with `--yes`.
 */
export async function askToConfirm(io: Io, question: string, command: string): Promise<void> {
  io.err.write(`${escapeText(question)} [y/N] `);
  const answer = await io.readLine();
  if (answer === null) {
    throw new Failure(
      EXIT.usage,
      'nobody answered, so nothing was changed',
      `to skip the question: ${command} --yes`,
    );
  }
  if (!/^y(es)?$/i.test(answer.trim())) throw new Failure(EXIT.failure, 'nothing was changed', '');
}
