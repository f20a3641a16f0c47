// A client that requests a lock, but runs no command under it.

import { connect } from '../../src/client/http-client.ts';
import type { AgentProcess } from './agents.ts';

export interface Hold {
  /** The time at which it got the lock. */
  readonly since: Promise<number>;
  giveBack(): Promise<void>;
  /** Disconnects without releasing the lock. */
  leave(): void;
}

export function requestLock({ socketPath }: AgentProcess, name: string): Hold {
  const client = connect(socketPath);
  const closing = new AbortController();
  let id = '';
  const ended = async (): Promise<void> =>
    void (await client.request('POST', '/v1/lease/ended', { client: id }));
  const since = new Promise<number>((resolve, reject) => {
    const readLines = async (): Promise<void> => {
      const lines = client.lease('lock', null, closing.signal, {
        reports: true,
        lock: { name, slots: 1, priority: 0 },
      });
      for await (const line of lines) {
        id = line.client;
        if (line.type === 'grant') resolve(performance.now());
        if (line.type === 'revoke') return ended();
        // As `quorate help api` says: otherwise, the lock is released at the end of the lease.
        if (line.type !== 'wait') await client.request('POST', '/v1/lease/renew', { client: id });
      }
    };
    readLines().then(() => reject(new Error(`${name} was not granted`)), reject);
  });
  // A client that has left gets no lock.
  since.catch(() => {});
  const leave = (): void => closing.abort();
  const giveBack = async (): Promise<void> => {
    await since;
    await ended();
    leave();
  };
  return { since, giveBack, leave };
}
