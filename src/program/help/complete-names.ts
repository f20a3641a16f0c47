// Tab completion for the names of services, locks and hosts. Yargs completes commands and options.

import { Failure } from '../../cli/failure.ts';
import { withAgent } from '../../cli/find-agent.ts';
import { escapeText, type Io } from '../../cli/output.ts';

/**
 * The kind of name that each command takes, by argument position. `work` is a service or a lock,
 * and `any` also allows a host.
 */
const ARGUMENT_KINDS: Readonly<Record<string, readonly ('work' | 'host' | 'any')[]>> = {
  status: ['any'],
  move: ['work', 'host'],
  stop: ['work'],
  start: ['work'],
  drain: ['host'],
  doctor: ['host'],
  leave: ['host'],
};

/** How long we wait for the agent. After that, we offer no names. */
const ANSWER_TIMEOUT_MS = 1000;

/**
 * Returns the names that may appear at the cursor, or an empty list if no agent answers. The first
 * argument has the words after `quorate`, up to and including the word being completed.
 */
export async function completeNames(
  [command = '', ...typed]: readonly string[],
  io: Io,
): Promise<string[]> {
  const words = typed.filter((word) => word !== '--undo');
  const argumentKind = ARGUMENT_KINDS[command]?.[words.length - 1];
  if (argumentKind === undefined || words.some((word) => word.startsWith('-'))) return [];
  try {
    const [{ members }, { locks }] = await withAgent(
      { _: [command] },
      io,
      (agent) => Promise.all([agent.members(), agent.requestJson('GET', '/v1/locks')]),
      { timeoutMs: ANSWER_TIMEOUT_MS },
    );
    const names = [
      ...(argumentKind === 'host' ? [] : locks),
      ...(argumentKind === 'work' ? [] : members),
    ].map(({ name }) => escapeText(name));
    // The leader's lock is built in, so we don't offer it.
    return names.filter((name) => name !== 'leader');
  } catch (error) {
    if (error instanceof Failure) return [];
    throw error;
  }
}
