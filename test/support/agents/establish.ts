import { readFileSync, writeFileSync } from 'node:fs';
import { decodeState, encodeState } from '../../../src/agent/state/state-file.ts';
import { ESTABLISHED_AGE_MS } from '../../../src/quorum/index.ts';

/**
 * Edits a stopped agent's state file so that its cluster is ten minutes old, and thus *established*
 * (R11 in quorum/RULES.md). Unlike a young cluster, an established one doesn't erase itself when it
 * meets an older cluster (quorum/cluster-age.ts). Once the agent restarts, the other members adopt
 * the new age.
 */
export function establishCluster(stateFile: string): void {
  const decoded = decodeState(readFileSync(stateFile, 'latin1'));
  if (decoded.kind !== 'state') throw new Error(decoded.reason);
  const state = { ...decoded.state, age: { ms: ESTABLISHED_AGE_MS, atWallMs: 0 } };
  writeFileSync(stateFile, encodeState(state, decoded.bootId).text, 'latin1');
}
