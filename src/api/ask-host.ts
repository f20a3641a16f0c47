// Sends an API read to another agent, for documents about the whole cluster.

import { type AgentHandle, VIEW_TIMEOUT_MS } from '../agent/index.ts';
import type { MemberView } from '../core/index.ts';

const BODY_LENGTH_MAX = 1024 * 1024;

/** Null: no valid answer in time. The fields can be anything, because the other agent can have another version. */
export async function askHost(agent: AgentHandle, member: MemberView, target: string): Promise<Readonly<Record<string, unknown>> | null> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<string>((resolve) => {
    timer = setTimeout(() => resolve('late'), VIEW_TIMEOUT_MS);
  });
  const answer = await Promise.race([agent.peers.ask(member, target), late]);
  clearTimeout(timer);
  if (typeof answer === 'string' || answer.status !== 200 || answer.body.length > BODY_LENGTH_MAX) return null;
  try {
    return Object(JSON.parse(answer.body));
  } catch {
    return null;
  }
}
