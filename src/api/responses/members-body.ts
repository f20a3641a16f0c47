// The body of `GET /v1/members`, which a burst of requests shares instead of rebuilding it.
//
// A plain cache with a time limit would be wrong. This host's lease runs out by the clock, with no
// event to announce it, so the cache would go on saying `alive` and `quorate` after the lease had
// ended (R3). Every request therefore checks the lease and our own state afresh, and only reuses a
// body that was built under the same answers, for the same version of the list.

import type { AgentHandle } from '../../agent/index.ts';
import type { MembersFilter } from '../../client/member-filter.ts';
import { isStarting, membersJson } from './views.ts';

/**
 * Ages, phi and load change without changing the list's version, so this is how far they can lag.
 * It's a hundredth of the time between two heartbeats.
 */
const REUSE_MS_MAX = 10;

interface Built {
  readonly key: string;
  /** On the boot clock, so that a body doesn't survive a suspend. */
  readonly atBootMs: number;
  readonly body: string;
}

const lastBuilt = new WeakMap<AgentHandle, Built>();

export function membersBody(agent: AgentHandle, filter: MembersFilter): string {
  const { view } = agent;
  const now = agent.nowMs();
  const bootMs = agent.bootMs();
  const key = JSON.stringify([
    view.isQuorate(now, bootMs),
    view.member(view.name, now, bootMs)?.state,
    view.revision,
    view.clusterState?.version,
    agent.events.lastId,
    isStarting(agent),
    filter,
  ]);

  const last = lastBuilt.get(agent);
  if (last?.key === key && bootMs - last.atBootMs < REUSE_MS_MAX) return last.body;

  const body = `${JSON.stringify(membersJson(agent, filter, now, bootMs))}\n`;
  lastBuilt.set(agent, { key, atBootMs: bootMs, body });
  return body;
}
