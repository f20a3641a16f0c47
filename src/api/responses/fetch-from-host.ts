// Reads from another agent's API, for responses that cover the whole cluster.

import type { AgentHandle } from '../../agent/index.ts';
import type { Schema } from '../../base/schema.ts';
import type { MemberView } from '../../quorum/index.ts';
import type { RouteContext } from '../handler.ts';
import { HttpError } from '../http-error.ts';

/** An unresponsive host must not hold up the whole response for long. */
const VIEW_TIMEOUT_MS = 1500;

const BODY_LENGTH_MAX = 1024 * 1024;

/**
 * How many reads from one listener without privileges may wait for other hosts at once. An agent
 * accepts 128 connections from its peers, so a host's three such listeners can't fill them all.
 */
const READS_AT_OTHER_HOSTS_MAX = 16;

/**
 * Runs `read`, which asks other hosts, or throws an HttpError if this listener has too many such
 * reads under way. Their cost falls outside their turn, and largely on the other hosts, so the
 * queues (fair-queue.ts) can't limit it.
 */
export async function askOtherHosts<T>(
  { queues: { atOtherHosts }, isUnprivileged }: RouteContext,
  read: () => Promise<T>,
): Promise<T> {
  if (isUnprivileged && atOtherHosts.size >= READS_AT_OTHER_HOSTS_MAX) {
    const detail = `${READS_AT_OTHER_HOSTS_MAX} reads are already waiting for other hosts`;
    throw new HttpError(503, 'busy', detail, 'try again in a moment, or ask those hosts directly');
  }
  const answer = read();
  atOtherHosts.add(answer);
  try {
    return await answer;
  } finally {
    atOtherHosts.delete(answer);
  }
}

/** Returns undefined unless a valid answer arrives in time. */
export async function fetchFromHost<T>(
  agent: AgentHandle,
  member: MemberView,
  target: string,
  schema: Schema<T>,
): Promise<T | undefined> {
  const answer = await agent.peers.read(member, target, VIEW_TIMEOUT_MS);
  if (typeof answer === 'string' || answer.status !== 200 || answer.body.length > BODY_LENGTH_MAX) {
    return undefined;
  }
  try {
    return schema(JSON.parse(answer.body));
  } catch {
    return undefined;
  }
}
