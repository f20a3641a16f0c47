// Reads from another agent's API, for responses that cover the whole cluster.

import type { AgentHandle } from '../../agent/index.ts';
import type { Schema } from '../../base/schema.ts';
import type { MemberView } from '../../quorum/index.ts';

/** An unresponsive host must not hold up the whole response for long. */
const VIEW_TIMEOUT_MS = 1500;

const BODY_LENGTH_MAX = 1024 * 1024;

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
