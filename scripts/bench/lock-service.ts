// What the lock benchmark needs from a cluster, whether it's quorate or etcd.

import type { Contender } from './comparison.ts';

export const SERVER_COUNT = 3;

/** Acquires a lock, calls `onHeld`, and releases the lock again. */
export type LockCycle = (lock: string, onHeld: () => void) => Promise<void>;

export interface LockService extends Contender {
  readonly pids: readonly number[];
  /** A client of the server with this index. */
  client(server: number): Promise<LockCycle>;
  close(): Promise<void>;
}
