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
 * How many reads from one unprivileged listener (a socket or port) may wait for other hosts at
 * once. A host has up to three such listeners, so together they stay well below the 128 connections
 * that an agent accepts from its peers.
 */
const REMOTE_READS_MAX = 16;

/**
 * Runs `read`, which asks other hosts. Throws an HttpError instead if the request is unprivileged
 * and its listener has too many such reads under way. The queues of fair-queue.ts can't limit these
 * reads, because they only measure the time until a read starts to wait for the network.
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
 * Sends a GET of `target` to another member, and returns its JSON answer. Returns undefined unless
 * a successful answer that matches `schema` arrives in time.
 */
export async function fetchFromHost<T>(
  agent: AgentHandle,
  member: MemberView,
  target: string,
  schema: Schema<T>,
): Promise<T | undefined> {
  const answer = await agent.peers.read(member, target, FETCH_TIMEOUT_MS);
  if (typeof answer === 'string' || answer.status !== 200 || answer.body.length > BODY_LENGTH_MAX) {
    return undefined;
  }
  try {
    return schema(JSON.parse(answer.body));
  } catch {
    return undefined;
  }
}
