// Answers GET /v1/locks/{name}, which lists a lock's recent *turns*: who held it, and when.
//
// The cluster state only has the result of a job's last run. For earlier runs, we ask the hosts
// that ran them.

import { type AgentHandle, isAnswering } from '../agent/index.ts';
import type { RouteContext } from '../api/handler.ts';
import { askOtherHosts, fetchFromHost } from '../api/responses/fetch-from-host.ts';
import { flag, integer, list, object, orNull } from '../base/schema.ts';
import { rfc3339 } from '../base/time.ts';
import type { LockHistoryJson, LockTurnJson } from './job-types.ts';
import { lastRunOf } from './last-run.ts';

const turnsSchema = object({
  turns: list(
    object({
      token: integer(),
      slot: integer(),
      exitCode: orNull(integer()),
      isLost: flag,
    }),
    1000,
  ),
});

/** Returns a lock's history as far as this agent has seen it, without asking other hosts. */
export function ownLockHistory({ lockHistory, view }: AgentHandle, name: string): LockHistoryJson {
  const { turns = [], takeoverCount = 0, lossCount = 0 } = lockHistory.locks.get(name) ?? {};
  const { token = null, host, result } = lastRunOf(view, name) ?? {};
  // The cluster state has the exit code of the last run, even if it ran on another host.
  const recordedResult = typeof result === 'number' && { exitCode: result, isLost: false };
  return {
    name,
    turns: turns.toReversed().map(({ fromMs, toMs, ...turn }) => ({
      ...turn,
      ...(turn.token === token && turn.member === host && recordedResult),
      startedAt: rfc3339(fromMs),
      endedAt: toMs === null ? null : rfc3339(toMs),
    })),
    lastRun: token,
    takeovers: takeoverCount,
    failures: lossCount,
  };
}

/** Returns a lock's history. For a periodic job, also asks past holders for their results. */
export async function fetchLockHistory(
  context: RouteContext,
  name: string,
): Promise<LockHistoryJson> {
  const { agent } = context;
  const history = ownLockHistory(agent, name);
  if (history.lastRun === null) return history;
  const hosts = agent.view
    .quorumMembers(agent.nowMs())
    .filter(
      (host) =>
        !host.isSelf &&
        isAnswering(host) &&
        history.turns.some(({ member }) => member === host.name),
    );
  if (hosts.length === 0) return history;
  const target = `/v1/locks/${encodeURIComponent(name)}`;
  const answers = await askOtherHosts(context, () =>
    Promise.all(hosts.map((host) => fetchFromHost(agent, host, target, turnsSchema))),
  );
  const withHolderResult = (turn: LockTurnJson): LockTurnJson => {
    const reported = answers[hosts.findIndex(({ name }) => name === turn.member)]?.turns.find(
      ({ token, slot }) => token === turn.token && slot === turn.slot,
    );
    return turn.isLost ? turn : { ...turn, ...reported };
  };
  return { ...history, turns: history.turns.map(withHolderResult) };
}
