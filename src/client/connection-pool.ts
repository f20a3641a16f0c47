// Keeps the connections for /v1/lease open between requests.
//
// Taking and releasing a lock is two requests, and setting up a connection for each costs the agent
// more than answering them. The agent also accepts only one connection per turn of its event loop,
// so new connections limit how many locks can share a decision.
//
// A lease still has a connection to itself for as long as it lasts. That is how the agent learns at
// once that a program has died, and it lets the agent count and queue every request separately.
//
// The agent may close an idle connection just as we reuse it, and we then repeat the request. That
// is harmless for leases, but not for every write, so other requests don't use the pool.

import { Agent, type ClientRequest } from 'node:http';
import type { Socket } from 'node:net';
import { openSocket } from './sockets.ts';

/** An idle connection is closed after this long. It doesn't keep the program from exiting. */
const IDLE_MS = 2000;

/** Keyed by purpose and socket path. */
const pools = new Map<string, Agent>();

/**
 * Renewals have a pool of their own. A burst of requests would otherwise take their connection, and
 * a new one waits behind all others that the agent has yet to accept.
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

export function wasClosedWhileIdle(
  { reusedSocket }: ClientRequest,
  { code }: NodeJS.ErrnoException,
): boolean {
  return reusedSocket && (code === 'ECONNRESET' || code === 'EPIPE');
}
