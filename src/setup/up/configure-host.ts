// Writes the key and the settings file, and starts the agent with them.

import { existsSync, readFileSync, realpathSync, rmSync } from 'node:fs';
import {
  DEFAULT_KEY_FILE,
  keyringPath,
  makeKeyFile,
  STATE_DIR,
  shortSeed,
} from '../../agent/index.ts';
import { errnoOf } from '../../base/errors.ts';
import { replaceFile } from '../../base/text-file.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import { readConfigFile } from '../../cli/settings/config-file.ts';
import { withSetting } from '../../cli/settings/write.ts';
import { Key } from '../../network/encryption/index.ts';
import { LIMITS } from '../../quorum/message.ts';
import type { Role } from '../../settings/agent-options.ts';
import { SETTINGS_FILE } from '../../settings/agent-options.ts';
import { controlUnit } from './agent-unit.ts';
import type { ExistingState } from './existing-state.ts';
import { ownAddress } from './own-addresses.ts';

interface HostPlan {
  readonly existing: ExistingState;
  /** Null to keep this host's key, or to generate one if it has none. */
  readonly key: Key | null;
  readonly seed: string | null;
  /** Null to keep the role that is in the settings. */
  readonly role: Role | null;
}

export async function configureHost({ existing, key, seed, role }: HostPlan): Promise<void> {
  // The agent runs as another user, and has to be able to read the settings.
  process.umask(0o022);
  const isNewKey =
    existing.keyring === null || (key !== null && existing.keyring.get(key.id) === undefined);

  if (!existsSync(SETTINGS_FILE)) writeSettings('');
  const before = readFileSync(SETTINGS_FILE, 'utf8');
  const { entries } = readConfigFile(SETTINGS_FILE);
  let settings = role === null ? before : withSetting(before, 'role', role);
  // A single-host cluster (`max-voters`) needs no seeds.
  const isConfigured = entries.has('join') || entries.has('max-voters');
  if (existing.clusterId === null && (seed !== null || !isConfigured)) {
    settings = withSetting(settings, 'join', [seed ?? (await ownAddress())]);
  }
  // A restart moves this host's services, so the seeds below don't cause one.
  const needsRestart = settings !== before;

  // An agent that was started by hand had its seeds on the command line. Without them, it would
  // advertise the address of its default route, which the others may not be able to reach.
  if (existing.clusterId !== null && !isConfigured) {
    settings = withSetting(settings, 'join', seedsOf(existing.members));
  }

  if (isNewKey) {
    await controlUnit('stop', 'quorate.service');
    for (const path of [keyringPath(STATE_DIR), DEFAULT_KEY_FILE]) rmSync(path, { force: true });
    makeKeyFile(DEFAULT_KEY_FILE, key ?? undefined);
  } else if (!existsSync(DEFAULT_KEY_FILE) && !entries.has('key-file')) {
    // A backup of /etc/quorate is useless if the key is only in the state directory. The
    // loopback key is public, and the agent would trust it if it came from this file.
    const secret = existing.keyring.all.find(({ id }) => id !== Key.LOOPBACK.id);
    if (secret !== undefined) makeKeyFile(DEFAULT_KEY_FILE, secret.key);
  }
  if (settings !== before) writeSettings(settings);

  await controlUnit('enable', 'quorate.service');
  await controlUnit(needsRestart ? 'restart' : 'start', 'quorate.service');
}

export function seedsOf(members: readonly { readonly address: string }[]): string[] {
  const addresses = members.map(({ address }) => shortSeed(address)).sort();
  return addresses.slice(0, LIMITS.seedsMax);
}

export function writeSettings(text: string): void {
  try {
    // If it's a link, the file behind it has the mode that protects its passwords.
    replaceFile(existsSync(SETTINGS_FILE) ? realpathSync(SETTINGS_FILE) : SETTINGS_FILE, text);
  } catch (error) {
    throw new Failure(
      EXIT.failure,
      `up: ${SETTINGS_FILE} cannot be written: ${errnoOf(error)}`,
      'check the disk: df -h /etc',
    );
  }
}
