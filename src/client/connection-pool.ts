// Keeps the connections for /v1/lease open between requests.
//
// Taking and releasing a lock is two requests, and setting up a connection for each costs the agent
// more than answering them. The agent also accepts only one connection per turn of its event loop,
// so opening new connections would limit how many lock requests it can batch into one decision.
//
// A lease still has a connection to itself for as long as it lasts. That is how the agent learns at
// once that a program has died, and it lets the agent count and queue every request separately.
//
// The agent may close an idle connection just as we reuse it, and we then repeat the request. That
// is harmless for leases, but not for every write, so other requests don't use the pool.

import { Agent, type ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { openSocket } from './sockets.ts';

/** How long an idle connection stays open. Idle connections don't keep the program running. */
const IDLE_MS = 2000;

/** The pools by purpose and socket path. `Agent` is Node's connection pool, not our agent. */
const pools = new Map<string, Agent>();

/**
 * Returns the pool for a request to the URL path `target`. Renewals have a pool of their own.
 * Otherwise a burst of lock requests could take their connection, and a renewal would have to open
 * a new one, which waits behind all the others that the agent has yet to accept.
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

/**
 * Returns whether a request seems to have failed because the agent closed its pooled connection.
 */
export function wasClosedWhileIdle(
  { reusedSocket }: ClientRequest,
  { code }: NodeJS.ErrnoException,
): boolean {
  return reusedSocket && (code === 'ECONNRESET' || code === 'EPIPE');
}
