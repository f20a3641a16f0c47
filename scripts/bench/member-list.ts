// What the benchmark of reads needs from a cluster, whether it's quorate or serf.

import type { Contender } from './comparison.ts';

export const HOST_COUNT = 5;

export interface MemberListService extends Contender {
  /** The first one is the agent that answers the reads. */
  readonly pids: readonly number[];
  connect(): Promise<MemberListReader>;
  close(): Promise<void>;
}

/** One connection to an agent, with one request at a time. */
export interface MemberListReader {
  /** Fetches and decodes the member list, and returns its length. */
  read(): Promise<number>;
  close(): void;
}
