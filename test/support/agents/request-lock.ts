// A client that requests a lock, but runs no command under it.

import { connect } from '../../../src/client/http-client.ts';
import type { AgentProcess } from './fleet.ts';

export interface Hold {
  /** Resolves with the value of `performance.now()` when the lock is granted. */
  readonly since: Promise<number>;
  /** Waits until the lock is granted, releases it, and disconnects. */
  giveBack(): Promise<void>;
  /** Disconnects without releasing the lock. */
  leave(): void;
}

/** Requests the lock `name` from the agent, and keeps renewing its lease once it's granted. */
export function requestLock({ socketPath }: AgentProcess, name: string): Hold {
  const client = connect(socketPath);
  const closing = new AbortController();
  let id = '';
  const ended = async (): Promise<void> => {
    await client.request('POST', '/v1/lease/ended', { client: id });
  };
  const since = new Promise<number>((resolve, reject) => {
    const readLines = async (): Promise<void> => {
      const messages = client.lease({ for: 'lock', name, reportsEnd: true }, closing.signal);
      for await (const message of messages) {
        id = message.client;
        if (message.type === 'grant') resolve(performance.now());
        if (message.type === 'revoke') return ended();
        // Without renewals, the lock is released when the lease ends (see `quorate help api`).
        if (message.type !== 'wait') {
          await client.request('POST', '/v1/lease/renew', { client: id });
        }
      }
    };
    readLines().then(() => reject(new Error(`${name} was not granted`)), reject);
  });
  // If the caller disconnects before the grant, the promise rejects. That must not count as an
  // unhandled rejection.
  since.catch(() => {});
  const leave = (): void => closing.abort();
  const giveBack = async (): Promise<void> => {
    await since;
    await ended();
    leave();
  };
  return { since, giveBack, leave };
}
