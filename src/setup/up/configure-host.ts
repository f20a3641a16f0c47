// Writes the key and the settings file for `quorate up`, and starts the agent. *Seeds* are the
// hosts that the agent contacts to find its cluster. The `join` setting lists them.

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
import { defaultAdvertisedAddress } from './own-addresses.ts';

interface HostPlan {
  readonly existing: ExistingState;
  /**
   * The cluster key that the user gave. Null means keep our key, or generate one if we have none.
   */
  readonly key: Key | null;
  /** The host that the user named on the command line, if any. It may be our own address. */
  readonly seed: string | null;
  /** The role that the user asked for, or null to keep the one in the settings. */
  readonly role: Role | null;
}

/**
 * Updates the key and the settings, and then enables and starts the agent. A running agent is
 * restarted only for a new key, role or seed. A host that is already a member ignores `seed`.
 */
export async function configureHost({ existing, key, seed, role }: HostPlan): Promise<void> {
  // The agent runs as another user, and has to be able to read the settings.
  process.umask(0o022);
  const isNewKey =
    existing.keyring === null || (key !== null && existing.keyring.get(key.id) === undefined);

  if (!existsSync(SETTINGS_FILE)) writeSettings('');
  const oldSettings = readFileSync(SETTINGS_FILE, 'utf8');
  const { entries } = readConfigFile(SETTINGS_FILE);
  let settings = role === null ? oldSettings : withSetting(oldSettings, 'role', role);
  // The settings need no seeds from us if they already list some. The same goes if they set
  // `max-voters`, which we take as the sign of a single-host cluster.
  const hasJoinOrMaxVoters = entries.has('join') || entries.has('max-voters');
  if (existing.clusterId === null && (seed !== null || !hasJoinOrMaxVoters)) {
    settings = withSetting(settings, 'join', [seed ?? (await defaultAdvertisedAddress())]);
  }
  // The seeds that we add below don't call for a restart. The member works without them for now,
  // and a restart would move its services.
  const needsRestart = settings !== oldSettings;

  // This member has no seeds in its settings, so it was started by hand. Use the known members as
  // seeds. Without any, the agent would advertise the address of its default route, which the
  // others may not be able to reach.
  if (existing.clusterId !== null && !hasJoinOrMaxVoters) {
    settings = withSetting(settings, 'join', seedsOf(existing.members));
  }

  if (isNewKey) {
    await controlUnit('stop', 'quorate.service');
    for (const path of [keyringPath(STATE_DIR), DEFAULT_KEY_FILE]) rmSync(path, { force: true });
    makeKeyFile(DEFAULT_KEY_FILE, key ?? undefined);
  } else if (!existsSync(DEFAULT_KEY_FILE) && !entries.has('key-file')) {
    // The key is only in the state directory. Copy it to /etc/quorate, so that a backup of the
    // settings includes it. Never copy the built-in loopback key: it is public, and the agent would
    // trust it if it came from the key file.
    const secretKey = existing.keyring.all.find(({ id }) => id !== Key.LOOPBACK.id);
    if (secretKey !== undefined) makeKeyFile(DEFAULT_KEY_FILE, secretKey.key);
  }
  if (settings !== oldSettings) writeSettings(settings);

  await controlUnit('enable', 'quorate.service');
  await controlUnit(needsRestart ? 'restart' : 'start', 'quorate.service');
}

/** Returns the members' addresses as a sorted list for `join`, up to `LIMITS.seedsMax`. */
export function seedsOf(members: readonly { readonly address: string }[]): string[] {
  const addresses = members.map(({ address }) => shortSeed(address)).sort();
  return addresses.slice(0, LIMITS.seedsMax);
}

/** Replaces the contents of the settings file with `text`. */
export function writeSettings(text: string): void {
  try {
    // Follow a symbolic link and replace its target, whose mode protects any passwords in it.
    replaceFile(existsSync(SETTINGS_FILE) ? realpathSync(SETTINGS_FILE) : SETTINGS_FILE, text);
  } catch (error) {
    throw new Failure(
      EXIT.failure,
      `up: ${SETTINGS_FILE} cannot be written: ${errnoOf(error)}`,
      'check the disk: df -h /etc',
    );
  }
}
