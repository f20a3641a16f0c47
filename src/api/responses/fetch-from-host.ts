// Reads from another agent's API, for responses that cover the whole cluster.

import type { AgentHandle } from '../../agent/index.ts';
import type { Schema } from '../../base/schema.ts';
import type { MemberView } from '../../quorum/index.ts';
import type { RouteContext } from '../handler.ts';
import { HttpError } from '../http-error.ts';

/** How long we wait for each host, so that an unresponsive one can't hold up the whole response. */
const FETCH_TIMEOUT_MS = 1500;

const BODY_LENGTH_MAX = 1024 * 1024;

/**
 * The maximum number of requests that may wait for other hosts at once, on each socket or port for
 * unprivileged clients. An agent has up to three such sockets and ports, so the total stays well
 * below the 128 connections that a peer accepts.
 */
const REMOTE_READS_MAX = 16;

/**
 * Runs `read`, which asks other hosts. Refuses an unprivileged request with an HttpError if
 * REMOTE_READS_MAX is reached. The request queues (fair-queue.ts) only limit the time that we spend
 * computing, so requests that wait for the network could otherwise pile up.
 */
export async function askOtherHosts<T>(
  { queues: { pendingRemoteReads }, isUnprivileged }: RouteContext,
  read: () => Promise<T>,
): Promise<T> {
  if (isUnprivileged && pendingRemoteReads.size >= REMOTE_READS_MAX) {
    const detail = `${REMOTE_READS_MAX} reads are already waiting for other hosts`;
    throw new HttpError(503, 'busy', detail, 'try again in a moment, or ask those hosts directly');
  }
  const answer = read();
  pendingRemoteReads.add(answer);
  try {
    return await answer;
  } finally {
    pendingRemoteReads.delete(answer);
  }
}

/**
 * GETs the path `target` from another member, and returns the parsed JSON. Returns undefined if the
 * request fails, or if the answer is too long or doesn't match `schema`.
 */
export async function fetchFromHost<T>(
  agent: AgentHandle,
  member: MemberView,
  target: string,
  schema: Schema<T>,
): Promise<T | undefined> {
  const result = await agent.peers.read(member, target, FETCH_TIMEOUT_MS);
  if (result.kind === 'failed') return undefined;
  const { status, body } = result.answer;
  if (status !== 200 || body.length > BODY_LENGTH_MAX) return undefined;
  try {
    return schema(JSON.parse(body));
  } catch {
    return undefined;
  }
}
