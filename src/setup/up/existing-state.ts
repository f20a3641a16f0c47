// What this host already has before `quorate up` changes anything: perhaps a key, perhaps a
// cluster.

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
  readonly keyring: Keyring | null;
  /** Null if this host has only ever waited for others, and so is free to join any cluster. */
  readonly clusterId: string | null;
  /** That cluster's members as this host last knew them, including itself. */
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

/** Joining with a different key would cut this host off from the cluster that it belongs to. */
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
