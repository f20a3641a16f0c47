// The first half of `quorate up`: writes the key and the settings file, and starts the agent with
// them. The second half is in join-progress.ts. *Seeds* are the hosts that the agent contacts to
// find its cluster, and the `join` setting lists them.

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
   * The cluster key that the user gave. If it is null, we keep our key, or generate the first one.
   */
  readonly key: Key | null;
  /** The host that the user named on the command line, if any. It may be our own address. */
  readonly seed: string | null;
  /** The role that the user asked for, or null to keep the one in the settings. */
  readonly role: Role | null;
}

/**
 * Updates the key and the settings, and then enables and starts the agent. An agent that is already
 * running is restarted only if its key, its role or its seed has changed.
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
  // We don't have to come up with seeds if the settings already list some. Nor do we if they set
  // `max-voters`, which we take as the sign of a single-host cluster.
  const isConfigured = entries.has('join') || entries.has('max-voters');
  if (existing.clusterId === null && (seed !== null || !isConfigured)) {
    settings = withSetting(settings, 'join', [seed ?? (await defaultAdvertisedAddress())]);
  }
  // We decide on the restart before the next step adds seeds for an existing member. A restart
  // moves this host's services, and the member works without those seeds for now.
  const needsRestart = settings !== oldSettings;

  // A member without seeds in its settings was started by hand, with the seeds on the command line.
  // We list the known members instead. Without seeds, the agent would advertise the address of its
  // default route, which the others may not be able to reach.
  if (existing.clusterId !== null && !isConfigured) {
    settings = withSetting(settings, 'join', seedsOf(existing.members));
  }

  if (isNewKey) {
    await controlUnit('stop', 'quorate.service');
    for (const path of [keyringPath(STATE_DIR), DEFAULT_KEY_FILE]) rmSync(path, { force: true });
    makeKeyFile(DEFAULT_KEY_FILE, key ?? undefined);
  } else if (!existsSync(DEFAULT_KEY_FILE) && !entries.has('key-file')) {
    // The key is only in the state directory, so we copy it to /etc/quorate, whose backup would be
    // useless without it. We never copy the built-in loopback key, which is public. The agent would
    // trust that key if it came from the key file.
    const secret = existing.keyring.all.find(({ id }) => id !== Key.LOOPBACK.id);
    if (secret !== undefined) makeKeyFile(DEFAULT_KEY_FILE, secret.key);
  }
  if (settings !== oldSettings) writeSettings(settings);

  await controlUnit('enable', 'quorate.service');
  await controlUnit(needsRestart ? 'restart' : 'start', 'quorate.service');
}

/** Returns the members' addresses as a value for `join`, sorted and cut to the allowed number. */
export function seedsOf(members: readonly { readonly address: string }[]): string[] {
  const addresses = members.map(({ address }) => shortSeed(address)).sort();
  return addresses.slice(0, LIMITS.seedsMax);
}

/** Replaces the contents of the settings file with `text`. */
export function writeSettings(text: string): void {
  try {
    // If the settings file is a symbolic link, we replace its target. The target's mode is what
    // protects any passwords in the settings.
    replaceFile(existsSync(SETTINGS_FILE) ? realpathSync(SETTINGS_FILE) : SETTINGS_FILE, text);
  } catch (error) {
    throw new Failure(
      EXIT.failure,
      `up: ${SETTINGS_FILE} cannot be written: ${errnoOf(error)}`,
      'check the disk: df -h /etc',
    );
  }
}
