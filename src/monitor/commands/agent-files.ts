// Checks that the agent's systemd unit can read its settings and its key.
//
// Suppose root gives the settings file mode 0600 on every host. The agents have already read it,
// and root's commands can still read it. So all looks well until a power failure, after which no
// agent starts. To catch that early, `config check` and `doctor` test the files as the unit's user.
// Just looking at the files' modes would overlook ACLs.

import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { DEFAULT_KEY_FILE, keyringPath, readKeyring, STATE_DIR } from '../../agent/index.ts';
import { shellWord } from '../../base/shell-word.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import type { Io } from '../../cli/output.ts';
import { readConfigFile } from '../../cli/settings/config-file.ts';
import { environmentName } from '../../cli/settings/gather-settings.ts';
import { type Account, accountOf } from '../../services/health/unit-account.ts';
import { propertiesOf } from '../../services/systemd/systemctl.ts';

const UNIT = 'quorate.service';
const PROPERTIES = ['ActiveState', 'ExecStart', 'Environment', 'EnvironmentFiles'] as const;
/** The unit repairs the ownership of these files before each start. */
const REPAIRED_AT_START = [DEFAULT_KEY_FILE, keyringPath(STATE_DIR)];

type UnitProperties = Record<(typeof PROPERTIES)[number], string>;

/**
 * Throws a Failure or an OperationalError if we find that the agent can't use its settings file or
 * key file. The check needs root, so other users just get a hint to use sudo. It is skipped if the
 * unit, its user or its settings file is missing, or if `onlyForSettingsFile` names another file.
 */
export async function checkAgentFiles(io: Io, onlyForSettingsFile?: string): Promise<void> {
  const unit = (await propertiesOf([UNIT], PROPERTIES))?.[0];
  if (unit === undefined) return;
  const settingsFile = unitSetting(unit, 'config');
  if (settingsFile === undefined || !existsSync(settingsFile)) return;
  if (onlyForSettingsFile !== undefined && resolve(onlyForSettingsFile) !== settingsFile) return;
  if (io.uid !== 0) {
    io.err.write('to also check that the agent can read its settings and its key, use sudo\n');
    return;
  }

  const account = await accountOf(UNIT);
  // A string is an error: the unit's user is unknown, so we can't test anything.
  if (typeof account === 'string') return;
  requireReadable(account, 'settings file', settingsFile);

  const keyFile = keyFileOf(unit, settingsFile);
  // A missing key file is normal in two cases. A systemd credential exists only while the unit
  // runs, and the default key file doesn't exist until `quorate up` creates it.
  if (keyFile === null || keyFile.startsWith('/run/credentials/')) return;
  if (!existsSync(keyFile)) {
    if (keyFile === DEFAULT_KEY_FILE) return;
    throw new Failure(
      EXIT.config,
      `there is no key file ${keyFile}`,
      'correct the setting key-file',
    );
  }
  if (unit.ActiveState !== 'active' && REPAIRED_AT_START.includes(keyFile)) return;
  requireReadable(account, 'key file', keyFile);
  // This throws if the agent would refuse the key for another reason, such as being world-readable.
  readKeyring(keyFile);
}

/** Returns a setting from the unit's command line, or else from its environment. */
function unitSetting({ ExecStart, Environment }: UnitProperties, name: string): string | undefined {
  const flag = new RegExp(` --${name}[ =](\\S+)`);
  const variable = new RegExp(`\\b${environmentName(name)}=(\\S+)`);
  return (flag.exec(ExecStart) ?? variable.exec(Environment))?.[1];
}

/**
 * Returns the key file or keyring that the agent will read, or null if we can't tell. This mirrors
 * the choice in agent/keys/choose-keys.ts.
 */
function keyFileOf(unit: UnitProperties, settingsFile: string): string | null {
  // An environment file could override any setting, and we don't read those files.
  if (unit.EnvironmentFiles !== '') return null;
  // When we run as root, `readConfigFile` rejects a file that another user owns. Such a file can be
  // legitimate, since a systemd credential may belong to the agent's user.
  if (statSync(settingsFile).uid !== 0) return null;
  const { settings } = readConfigFile(settingsFile);
  const setting = (name: string): string | undefined =>
    unitSetting(unit, name) ?? settings.get(name)?.value?.toString();
  const keyring = keyringPath(setting('state-dir') ?? STATE_DIR);
  if (setting('role') !== 'gossip' && existsSync(keyring)) return keyring;
  return setting('key-file') ?? DEFAULT_KEY_FILE;
}

/** Throws a Failure, with a hint on how to repair it, if the account can't read the file. */
function requireReadable(account: Account, fileLabel: string, path: string): void {
  if (!isDenied(account, '-r', path)) return;
  throw new Failure(
    EXIT.config,
    `the agent runs as the user ${account.name}, who can't read the ${fileLabel} ${path}`,
    repairHint(account, path),
  );
}

/**
 * Returns a command, or else advice, that gives the account read access to `path`.
 *
 * Root will paste the command, so it must do no harm:
 *
 * - We tell `chown` not to follow links. An account that owns the directory could have replaced the
 *   file with a link to any other file.
 * - We only open up directories named `quorate`, never one such as /root or /etc/ssl/private.
 */
function repairHint(account: Account, path: string): string {
  if (String(statSync(dirname(path)).uid) === account.uid) {
    return `chown --no-dereference ${account.name} ${shellWord(path)}`;
  }
  const directories = new Set([path, realpathSync(path)].flatMap(directoriesAbove));
  const deniedDirectories = [...directories].filter((directory) =>
    isDenied(account, '-x', '.', directory),
  );
  const foreignDirectory = deniedDirectories.find((directory) => basename(directory) !== 'quorate');
  if (foreignDirectory !== undefined) {
    return `move the file out of ${foreignDirectory}, which that user can't enter`;
  }
  // Use the group's name rather than its id. The id differs between hosts, and the operator may run
  // the command on all of them.
  const groupLine = spawnSync('getent', ['group', account.gids[0]!], { encoding: 'utf8' }).stdout;
  const group = groupLine?.split(':')[0] || account.gids[0];
  const grantCommand = (target: string, mode: string): string =>
    `chgrp ${group} ${shellWord(target)} && chmod ${mode} ${shellWord(target)}`;
  return [
    ...deniedDirectories.map((directory) => grantCommand(directory, 'g+x')),
    grantCommand(path, 'g+r'),
  ].join(' && ');
}

/** Returns the ancestors of `path`, outermost first: `/` and `/etc` for `/etc/hosts`. */
function directoriesAbove(path: string): string[] {
  const parent = dirname(path);
  return parent === path ? [] : [...directoriesAbove(parent), parent];
}

/**
 * Returns true if the account may not read (`-r`) or enter (`-x`) the path. To test a directory
 * regardless of its parents, pass it as `cwd` and test `.`. That works because we enter `cwd` as
 * root, before we switch to the account.
 */
function isDenied(
  { uid, gids }: Account,
  permissionFlag: '-r' | '-x',
  path: string,
  cwd = '/',
): boolean {
  const accountFlags = [`--reuid=${uid}`, `--regid=${gids[0]}`, `--groups=${gids.join(',')}`];
  const { status, stderr } = spawnSync('setpriv', [...accountFlags, 'test', permissionFlag, path], {
    cwd,
  });
  // `test` says no by exiting silently with 1. An error message means that setpriv itself has
  // failed, which tells us nothing about the path.
  return status === 1 && stderr.length === 0;
}
