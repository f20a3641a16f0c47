import { readFileSync, writeFileSync } from 'node:fs';
import { decodeState, encodeState } from '../../../src/agent/state/state-file.ts';
import { ESTABLISHED_MS } from '../../../src/quorum/index.ts';

/** Makes a stopped agent's cluster ten minutes old. The other members learn that from it (R11). */
export function establish(stateFile: string): void {
  const decoded = decodeState(readFileSync(stateFile, 'latin1'));
  if (decoded.kind !== 'state') throw new Error(decoded.reason);
  const state = { ...decoded.state, age: { ms: ESTABLISHED_MS, atWallMs: 0 } };
  writeFileSync(stateFile, encodeState(state, decoded.bootId).text, 'latin1');
}
