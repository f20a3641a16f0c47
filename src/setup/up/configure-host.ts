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
   * The cluster key that the user gave. If null, we keep this host's key, or generate one if the
   * host has none.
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
  const fileSettings = readConfigFile(SETTINGS_FILE).settings;
  let settings = role === null ? oldSettings : withSetting(oldSettings, 'role', role);
  // We only add seeds on our own initiative if the settings have neither `join` nor `max-voters`.
  // We take `max-voters` as the sign of a single-host cluster, which needs no seeds.
  const hasJoinOrMaxVoters = fileSettings.has('join') || fileSettings.has('max-voters');
  if (existing.clusterId === null && (seed !== null || !hasJoinOrMaxVoters)) {
    settings = withSetting(settings, 'join', [seed ?? (await defaultAdvertisedAddress())]);
  }
  // Decide this now, so that the seeds that we add below don't cause a restart. A running member
  // works without those seeds, and a restart would move its services.
  const needsRestart = settings !== oldSettings;

  // This member has no seeds in its settings, so it was started by hand. Use the known members as
  // seeds, because the agent advertises the address from which it reaches its seeds. Without seeds,
  // it would pick the address of its default route, which the others may not be able to reach.
  if (existing.clusterId !== null && !hasJoinOrMaxVoters) {
    settings = withSetting(settings, 'join', seedsOf(existing.members));
  }

  if (isNewKey) {
    await controlUnit('stop', 'quorate.service');
    for (const path of [keyringPath(STATE_DIR), DEFAULT_KEY_FILE]) rmSync(path, { force: true });
    makeKeyFile(DEFAULT_KEY_FILE, key ?? undefined);
  } else if (!existsSync(DEFAULT_KEY_FILE) && !fileSettings.has('key-file')) {
    // The key is only in the state directory. Copy it to /etc/quorate, so that a backup of the
    // settings includes it. Never copy the built-in key for agents on loopback. That key is public,
    // and from a key file the agent would accept it even on a real network.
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
    // If the settings file is a symbolic link, replace the link's target. That preserves the
    // target's mode, which may protect passwords in the settings.
    replaceFile(existsSync(SETTINGS_FILE) ? realpathSync(SETTINGS_FILE) : SETTINGS_FILE, text);
  } catch (error) {
    throw new Failure(
      EXIT.failure,
      `up: ${SETTINGS_FILE} cannot be written: ${errnoOf(error)}`,
      'check the disk: df -h /etc',
    );
  }
}
