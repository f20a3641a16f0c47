// A client that requests a lock, but runs no command under it.

import { createClient } from '../../../src/client/http-client.ts';
import type { AgentProcess } from './fleet.ts';

export interface RequestedLock {
  /** Resolves with the time of the grant, from `performance.now()`. */
  readonly granted: Promise<number>;
  /** Waits until the lock is granted, releases it, and disconnects. */
  release(): Promise<void>;
  /** Disconnects without releasing the lock. */
  disconnect(): void;
}

/** Requests the lock `name` from the agent. Once the lock is granted, we keep renewing it. */
export function requestLock({ socketPath }: AgentProcess, name: string): RequestedLock {
  const client = createClient(socketPath);
  const abortController = new AbortController();
  let clientId = '';
  const reportEnd = async (): Promise<void> => {
    await client.request('POST', '/v1/lease/ended', { client: clientId });
  };
  const granted = new Promise<number>((resolve, reject) => {
    const handleMessages = async (): Promise<void> => {
      const messages = client.lease(
        { for: 'lock', name, reportsEnd: true },
        abortController.signal,
      );
      for await (const message of messages) {
        clientId = message.client;
        if (message.type === 'grant') resolve(performance.now());
        if (message.type === 'revoke') return reportEnd();
        // Without renewals, the lock is released when the lease ends (see `quorate help api`).
        if (message.type !== 'wait') {
          await client.request('POST', '/v1/lease/renew', { client: clientId });
        }
      }
    };
    handleMessages().then(() => reject(new Error(`${name} was not granted`)), reject);
  });
  // Disconnecting before the grant rejects the promise. Don't let that count as unhandled.
  granted.catch(() => {});
  const disconnect = (): void => abortController.abort();
  const release = async (): Promise<void> => {
    await granted;
    await reportEnd();
    disconnect();
  };
  return { granted, release, disconnect };
}
