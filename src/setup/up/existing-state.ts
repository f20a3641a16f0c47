// Reads the key and the cluster membership that this host has before `quorate up` changes anything.

import {
  DEFAULT_KEY_FILE,
  keyringPath,
  loadState,
  readKeyring,
  STATE_DIR,
} from '../../agent/index.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import { type Key, type Keyring, keyIdText } from '../../network/encryption/index.ts';
import type { Session } from '../../quorum/index.ts';

export interface ExistingState {
  /** This host's cluster keys, or null if it has none yet. */
  readonly keyring: Keyring | null;
  /**
   * The id of this host's cluster. It is null if the host is free to join any cluster, for example
   * because it is new or still waiting for others.
   */
  readonly clusterId: string | null;
  /** The members of this host's cluster as it last knew them, including the host itself. */
  readonly members: readonly Session[];
}

export const LEAVE_FIRST_HINT = `if it should leave that cluster: quorate leave && systemctl stop quorate && rm -r ${STATE_DIR} ${DEFAULT_KEY_FILE}. Then repeat this command`;

export function readExistingState(): ExistingState {
  const loaded = loadState(STATE_DIR);
  const sessions = loaded.kind === 'state' ? (loaded.state.clusterState?.sessions ?? []) : [];
  const isMember = loaded.kind === 'state' && sessions.length > 0;
  return {
    keyring: readKeyring(keyringPath(STATE_DIR)) ?? readKeyring(DEFAULT_KEY_FILE),
    clusterId: isMember ? loaded.state.clusterId : null,
    members: sessions.filter(({ end }) => end !== 'left'),
  };
}

/**
 * Throws a Failure if this host is a member of a cluster, and `key` isn't one of that cluster's
 * keys. Switching to a different key would cut the host off from its cluster.
 */
export function refuseOtherCluster({ keyring, clusterId }: ExistingState, key: Key | null): void {
  if (key === null || clusterId === null || keyring === null || keyring.get(key.id) !== undefined) {
    return;
  }
  throw new Failure(
    EXIT.failure,
    `up: this host is already in a cluster, which has the key ${keyIdText(keyring.first.id)}, and not ${keyIdText(key.id)}`,
    LEAVE_FIRST_HINT,
  );
}
