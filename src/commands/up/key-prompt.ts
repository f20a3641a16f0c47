// Asks for the cluster's key, and builds the command that passes it on to the next host.

import { readRing, ringPath, STATE_DIR, USUAL_KEY_FILE } from '../../agent/index.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import { escapeText, type Io } from '../../cli/output.ts';
import { Key } from '../../network/encryption/index.ts';

export const COPY_LINE =
  'type `quorate up` on a host of the cluster. It prints the whole line for this one';

/** The key is no argument, because all users of the host can read those. `hasKey`: an empty line keeps the key of this host. */
export async function promptForKey(io: Io, seed: string, hasKey: boolean): Promise<Key | null> {
  const hint = hasKey
    ? 'Enter: the one that this host has'
    : `\`quorate up\` on ${escapeText(seed)} prints it`;
  io.err.write(`The key of the cluster (${hint}): `);
  const typed = (await io.readLine())?.trim() ?? '';
  if (!io.err.isTerminal) io.err.write('\n');
  if (typed !== '') return keyOf(typed);
  if (hasKey) return null;
  throw new Failure(EXIT.usage, 'up: the key is missing', COPY_LINE);
}

function keyOf(text: string): Key {
  const key = Key.parse(text.trim());
  // Do not quote the text: it may contain most of a key.
  if (key === null)
    throw new Failure(EXIT.usage, 'up: this is not a key, which has 44 characters', COPY_LINE);
  return key;
}

/** The key is read again, because the cluster may have changed it. */
export function lineFor(host: string): string {
  const key = (readRing(ringPath(STATE_DIR)) ?? readRing(USUAL_KEY_FILE))?.first.key.reveal() ?? '';
  return `quorate up ${host} <<<${key}`;
}
