// The last holders of a lock, and how each job under it ended.

import { shortDuration } from '../../base/time.ts';
import type { LockPastJson, LockTurnJson } from '../../contract.ts';
import type { AgentClient } from '../find-agent.ts';

import type { Table } from './description.ts';

export async function readPast(agent: AgentClient, name: string): Promise<LockPastJson> {
  const path = `/v1/locks/${encodeURIComponent(name)}`;
  const past = (await agent.ask('GET', path)) as LockPastJson;
  // Only the host of a periodic job knows how it ended.
  const hosts = [...new Set(past.turns.map(({ member }) => member))];
  const theirs = await Promise.all(
    hosts.map((host) =>
      agent.ask('GET', `/at/${encodeURIComponent(host)}${path}`).then(
        (answer) => (answer as LockPastJson).turns,
        // A host that is down cannot tell.
        (): readonly LockTurnJson[] => [],
      ),
    ),
  );
  const results = new Map(theirs.flat().flatMap(({ token, exitCode }) => (exitCode === null ? [] : [[token, exitCode]])));
  const lost = new Set(theirs.flat().flatMap(({ token, isLost }) => (isLost ? [token] : [])));
  const turns = past.turns.map((turn) => ({
    ...turn,
    exitCode: results.get(turn.token) ?? null,
    isLost: turn.isLost || lost.has(turn.token),
  }));
  return { ...past, turns };
}

/** The newest holder is first. */
export function pastTable({ turns }: LockPastJson): Table {
  const rows = turns.map(({ member, from, to, isLost, exitCode }) => {
    const end = exitCode !== null ? `exit code ${exitCode}` : isLost ? 'failed or stopped' : to === null ? 'holds it now' : 'released it';
    const heldMs = (to === null ? Date.now() : Date.parse(to)) - Date.parse(from);
    return [member, `${from.slice(0, 10)} ${from.slice(11, 19)}`, shortDuration(Math.max(0, heldMs)), end].map((text) => ({ text }));
  });
  return { head: ['LAST HOLDERS', 'FROM (UTC)', 'FOR', 'END'], rows };
}

/** Empty if no other host has taken over. */
export function takeoverText({ takeovers, failures, unheldMs }: LockPastJson): string[] {
  const times = (count: number): string => (count === 1 ? 'once' : `${count} times`);
  if (takeovers === 0) return [];
  const causes = failures === 0 ? '' : `, ${times(failures)} because the holder failed or stopped`;
  return [`another host took over ${times(takeovers)}${causes}; ${(unheldMs / 1000).toFixed(1)} s without a holder`];
}
