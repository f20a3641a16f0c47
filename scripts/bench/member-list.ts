// What the benchmark of reads needs from a cluster, whether it's quorate or serf.

import { on, once } from 'node:events';
import { createConnection } from 'node:net';
import type { MembersJson } from '../../src/api-types.ts';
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

/**
 * Node's HTTP client needs more time for a request than the agent does, so we would be measuring
 * the client. This one is as bare as the one for serf.
 */
export async function connectToQuorate(socketPath: string): Promise<MemberListReader> {
  const socket = createConnection(socketPath).setEncoding('utf8');
  await once(socket, 'connect');
  const chunks = on(socket, 'data');
  return {
    async read() {
      socket.write('GET /v1/members HTTP/1.1\r\nHost: q\r\n\r\n');
      // The body is one line of JSON.
      const parts: string[] = [];
      while (!parts.slice(-2).join('').endsWith('}\n')) parts.push((await chunks.next()).value[0]);
      const response = parts.join('');
      const list: MembersJson = JSON.parse(response.slice(response.indexOf('\r\n\r\n')));
      return list.members.length;
    },
    close: () => socket.destroy(),
  };
}
