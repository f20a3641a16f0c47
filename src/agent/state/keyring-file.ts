// Reads and writes key files. There are two kinds: the *keyring* in the state directory, which the
// agent updates when the cluster's keys change, and the files that operators copy between hosts.
// Both have the same format (network/encryption/keyring.ts). keys/choose-keys.ts decides which file
// is used.

import { closeSync, constants, fstatSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { describeErrno, errnoOf, OperationalError } from '../../base/errors.ts';
import { Key, Keyring, keyIdText } from '../../network/encryption/index.ts';
import { makeDirectories } from './directory.ts';
import { replaceDurably, SYSTEM_FILE_CALLS } from './store.ts';

/**
 * The name of the keyring in the state directory. It doesn't end in `.json`, so that `rm
 * DIR/*.json` deletes the state but keeps the key.
 */
const KEYRING_FILE = 'key';
/** The state directory of the agent that systemd starts. */
export const STATE_DIR = '/var/lib/quorate';
/** The default path of the key that an agent needs at its first start. */
export const DEFAULT_KEY_FILE = '/etc/quorate/key';

const FILE_BYTES_MAX = 64 * 1024;

export function keyringPath(stateDir: string): string {
  return join(stateDir, KEYRING_FILE);
}

/**
 * Reads a key file of either kind, and returns null if it does not exist. Throws `key-unusable` if
 * the file is unreadable or malformed, or if every user of this host has access to it.
 */
export function readKeyring(path: string): Keyring | null {
  let file: number;
  try {
    // Without O_NONBLOCK, opening a FIFO would block forever.
    file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch (thrown) {
    if (errnoOf(thrown) === 'ENOENT') return null;
    throw unusableKeyError(
      path,
      `cannot be read: ${describeErrno(thrown)}`,
      errnoOf(thrown) === 'EACCES' ? accessDeniedHint(path) : REPLACE_HINT,
      thrown,
    );
  }
  try {
    const stats = fstatSync(file);
    const { mode, size, uid } = stats;
    if (!stats.isFile()) throw unusableKeyError(path, 'is not a regular file', REPLACE_HINT);
    if ((mode & 0o007) !== 0) {
      const octalMode = (mode & 0o777).toString(8).padStart(4, '0');
      throw unusableKeyError(
        path,
        `can be read by every user of this host (mode ${octalMode})`,
        worldReadableHint(path, uid),
      );
    }
    if (size > FILE_BYTES_MAX) {
      throw unusableKeyError(path, `has ${size} bytes, and a key has 44 characters`, REPLACE_HINT);
    }
    const parsed = Keyring.parse(readFileSync(file, 'utf8'));
    if (parsed.kind === 'keyring') return parsed.keyring;
    throw unusableKeyError(path, `cannot be used: ${parsed.reason}`, REPLACE_HINT);
  } catch (thrown) {
    if (thrown instanceof OperationalError) throw thrown;
    throw unusableKeyError(path, `cannot be read: ${describeErrno(thrown)}`, REPLACE_HINT, thrown);
  } finally {
    closeSync(file);
  }
}

/**
 * Replaces the keyring in the state directory, and resolves once it is on disk. Throws
 * `state-unwritable`.
 */
export async function writeKeyring(stateDir: string, keyring: Keyring): Promise<void> {
  const path = keyringPath(stateDir);
  try {
    await replaceDurably(SYSTEM_FILE_CALLS, path, keyring.toText());
  } catch (thrown) {
    throw new OperationalError(
      'state-unwritable',
      `the keyring ${path} cannot be written: ${describeErrno(thrown)}`,
      'free some space there, or make it writable for the agent',
      { cause: thrown },
    );
  }
}

/**
 * Creates a key file that only this user can read, and returns the key's id. The file holds nothing
 * but the key, so that it can be piped into `quorate up HOST`. Throws `key-unusable`.
 */
export function makeKeyFile(path: string, key = Key.generate()): string {
  try {
    // We create the directory world-readable, because the settings file may live there too.
    makeDirectories(dirname(resolve(path)), 0o755);
    writeFileSync(path, Keyring.of(key, null).toText(), { flag: 'wx', mode: 0o600, flush: true });
  } catch (thrown) {
    const exists = errnoOf(thrown) === 'EEXIST';
    throw new OperationalError(
      'key-unusable',
      exists
        ? `the file ${path} already exists, and may contain a key`
        : `the key file ${path} cannot be written: ${describeErrno(thrown)}`,
      exists
        ? 'choose another file, or move this one away if no host needs it'
        : 'choose a file that this user can write',
      { cause: thrown },
    );
  }
  return keyIdText(key.id);
}

const REPLACE_HINT =
  'copy the file from a host of the cluster, or create a new one: quorate key new FILE';

/**
 * The hint for wrong permissions in Kubernetes. A secret's files belong to root, so a stricter mode
 * alone would lock out the agent too. `fsGroup` gives them to one of the agent's groups.
 */
const KUBERNETES_HINT =
  "set defaultMode: 0440 on the secret volume, and fsGroup in the pod's securityContext. See: quorate help kubernetes";

function isInKubernetes(): boolean {
  return process.env.KUBERNETES_SERVICE_HOST !== undefined;
}

/** Returns the hint for a key file that every user can read. */
function worldReadableHint(path: string, owner: number): string {
  if (isInKubernetes()) return KUBERNETES_HINT;
  const uid = process.getuid?.();
  return uid === 0 || uid === owner
    ? `chmod o= ${path}`
    : `ask its owner to run: chmod o= ${path}. ${credentialHint(path)}`;
}

/** Returns the hint for a key file that the agent isn't allowed to read. */
function accessDeniedHint(path: string): string {
  if (isInKubernetes()) return KUBERNETES_HINT;
  return `let the agent's user or group read it. ${credentialHint(path)}`;
}

function credentialHint(path: string): string {
  return `A systemd unit can pass it to the agent: LoadCredential=key:${path} and --key-file %d/key`;
}

function unusableKeyError(
  path: string,
  reason: string,
  hint: string,
  cause?: unknown,
): OperationalError {
  return new OperationalError(
    'key-unusable',
    `the key file ${path} ${reason}`,
    hint,
    cause === undefined ? undefined : { cause },
  );
}
