// Asks for the cluster's key, and builds the command that passes it on to the next host.

import { DEFAULT_KEY_FILE, keyringPath, readKeyring, STATE_DIR } from '../../agent/index.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import { escapeText, type Io } from '../../cli/output.ts';
import { Key } from '../../network/encryption/index.ts';

export const COPY_COMMAND_HINT =
  'run `quorate up` on a host in the cluster. It prints the full command for this one';

/**
 * Reads the cluster key from stdin, because any user on the host could see a command-line argument.
 * Returns null if the line is empty and the host already has a key to keep.
 */
export async function promptForKey(io: Io, seed: string, hasKey: boolean): Promise<Key | null> {
  const hint = hasKey
    ? 'press Enter to keep the current one'
    : `\`quorate up\` on ${escapeText(seed)} prints it`;
  if (io.isInteractive) io.err.write(`Cluster key (${hint}): `);
  const typed = (await io.readLine())?.trim() ?? '';
  if (io.isInteractive && !io.err.isTerminal) io.err.write('\n');
  if (typed !== '') return parseKey(typed);
  if (hasKey) return null;
  throw new Failure(EXIT.usage, 'up: the key is missing', COPY_COMMAND_HINT);
}

function parseKey(text: string): Key {
  // The input may be a line from an agent's keyring file, where notes follow the key.
  const key = Key.parse(text.split(/\s/)[0]!);
  // Don't echo the input: it may be most of a key.
  if (key === null) {
    throw new Failure(
      EXIT.usage,
      'up: this is not a key: a key has 44 characters',
      COPY_COMMAND_HINT,
    );
  }
  return key;
}

/**
 * Returns the command that makes a new host join our cluster through `host`. It contains the key,
 * which we reread from disk in case the cluster has rotated it.
 */
export function joinCommand(host: string): string {
  const key =
    (readKeyring(keyringPath(STATE_DIR)) ?? readKeyring(DEFAULT_KEY_FILE))?.first.key.reveal() ??
    '';
  return `quorate up ${host} <<<${key}`;
}
