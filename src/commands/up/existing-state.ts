// What this host already has before `quorate up` changes anything: perhaps a key, perhaps a cluster.

import { loadState, readRing, ringPath, STATE_DIR, USUAL_KEY_FILE } from '../../agent/index.ts';
import { EXIT, Failure } from '../../cli/failure.ts';
import { type Key, keyIdText, type Ring } from '../../network/encryption/index.ts';

/** What this host already has. */
export interface Known {
  readonly ring: Ring | null;
  /** Null: it has only waited for others, so it can join any cluster. */
  readonly clusterId: string | null;
}

export const LEAVE_FIRST = `if it should leave that cluster: quorate leave && systemctl stop quorate && rm -r ${STATE_DIR} ${USUAL_KEY_FILE}. Then repeat this command`;

export function readKnown(): Known {
  const loaded = loadState(STATE_DIR);
  const isMember = loaded.kind === 'state' && (loaded.state.clusterState?.sessions.length ?? 0) > 0;
  return {
    ring: readRing(ringPath(STATE_DIR)) ?? readRing(USUAL_KEY_FILE),
    clusterId: isMember ? loaded.state.clusterId : null,
  };
}

export function refuseOtherCluster({ ring, clusterId }: Known, key: Key | null): void {
  if (key === null || clusterId === null || ring === null || ring.get(key.id) !== undefined) return;
  throw new Failure(
    EXIT.failure,
    `up: this host is already in a cluster, which has the key ${keyIdText(ring.first.id)}, and not ${keyIdText(key.id)}`,
    LEAVE_FIRST,
  );
}
