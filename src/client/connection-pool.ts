// Keeps the connections for /v1/lease open between requests.
//
// Taking and releasing a lock is two requests, and accepting a connection costs the agent more than
// answering a request. The agent also accepts only one connection per turn of its event loop. With
// new connections, lock requests would trickle in, and it could batch fewer of them.
//
// A lease still has a connection to itself for as long as it lasts. That is how the agent learns at
// once that a program has died. It also lets the agent count and queue each request separately.
//
// If the agent closes an idle connection just as we reuse it, we repeat the request. That is
// harmless for leases, but not for every write, so other requests don't use the pool.

import { Agent, type ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { openSocket } from './sockets.ts';

/** How long an idle connection stays open. Idle connections don't keep the program running. */
const IDLE_MS = 2000;

/** The pools by purpose and socket path. `Agent` is Node's connection pool, not our agent. */
const pools = new Map<string, Agent>();

/**
 * Returns the pool for a request to the URL path `target`. Renewals have their own pool, so that a
 * burst of lock requests can't take their connection. A new connection would have to queue behind
 * that burst.
 */
export function poolFor(socketPath: string, target: string): Agent {
  const key = `${target === '/v1/lease/renew' ? 'renewals' : 'leases'} ${socketPath}`;
  const existing = pools.get(key);
  if (existing !== undefined) return existing;

  const createConnection = (): Socket => openSocket(socketPath, IDLE_MS);
  const pool = Object.assign(new Agent({ keepAlive: true, timeout: IDLE_MS }), {
    createConnection,
  });
  pools.set(key, pool);
  return pool;
}

/** Whether a request seems to have failed because the agent closed its pooled connection. */
export function wasClosedWhileIdle(
  { reusedSocket }: ClientRequest,
  { code }: NodeJS.ErrnoException,
): boolean {
  return reusedSocket && (code === 'ECONNRESET' || code === 'EPIPE');
}
