// Keeps the connections for /v1/lease open between requests. Programs use that route to take a lock
// or another right to run work. Here, each such grant is called a *lease*.
//
// Taking and releasing a lock is two requests, and accepting a connection costs the agent more than
// answering a request. The agent also accepts only one connection per iteration of its event loop.
// If each lock request needed a new connection, the requests would arrive one by one, and the agent
// could combine fewer of them into one decision of the voters.
//
// A lease still has a connection to itself for as long as the lease lasts. When a program dies, its
// connection closes, so the agent notices at once. Separate connections also let the agent count
// and queue each request on its own.
//
// If the agent closes an idle connection just as we reuse it, we repeat the request. Repeating is
// harmless for leases, but not for every write, so other requests don't use the pool.

import { Agent, type ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { openSocket } from './sockets.ts';

/** How long an idle connection stays open. Idle connections don't keep the program running. */
const IDLE_TIMEOUT_MS = 2000;

/** The pools by purpose and socket path. `Agent` is Node's connection pool, not our agent. */
const pools = new Map<string, Agent>();

/**
 * Returns the pool for a request to the URL path `target`. Lease renewals have their own pool.
 * Otherwise a burst of lock requests could take all the open connections, and a renewal would need
 * a new connection, which the agent only accepts after those of the burst.
 */
export function poolFor(socketPath: string, target: string): Agent {
  const key = `${target === '/v1/lease/renew' ? 'renewals' : 'leases'} ${socketPath}`;
  const existing = pools.get(key);
  if (existing !== undefined) return existing;

  const createConnection = (): Socket => openSocket(socketPath, IDLE_TIMEOUT_MS);
  const pool = Object.assign(new Agent({ keepAlive: true, timeout: IDLE_TIMEOUT_MS }), {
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
