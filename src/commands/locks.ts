// `quorate locks`: lists the cluster's locks, with their holders and the hosts that are waiting.

import type { Argv } from 'yargs';
import { parseWaiters } from '../api/responses/lock-waiters.ts';
import type { LockJson, StatusJson } from '../api-types.ts';
import { shortDuration } from '../base/time.ts';
import { EXIT } from '../cli/failure.ts';
import type { AgentClient } from '../cli/find-agent.ts';
import { withAgent } from '../cli/find-agent.ts';
import { formatTable } from '../cli/layout.ts';
import type { Cell } from '../cli/output.ts';
import { jsonLine } from '../cli/output.ts';
import type { Args } from '../cli/parse.ts';
import { printNotice } from '../cli/progress.ts';

export const command = 'locks';
export const describe = 'List the locks, with their holders and waiters';

export const builder = (yargs: Argv) =>
  yargs
    .option('json', { type: 'boolean', global: false, describe: 'Print JSON' })
    .example('quorate locks', '')
    .epilogue('To hold a lock: quorate run --lock NAME -- COMMAND');

export async function handler(args: Args<typeof builder>): Promise<number> {
  const { io } = args;
  const { status, locks } = await withAgent(args, io, async (agent) => {
    const status = await agent.status();
    return { status, locks: await locksWithWaiters(agent, status) };
  });
  if (args.json) {
    io.out.write(jsonLine({ locks }));
  } else if (locks.length > 0) {
    io.out.write(
      formatTable(
        io,
        HEADER,
        locks.flatMap((lock) => rowsOf(lock, status)),
      ),
    );
  }

  if (status.state === 'gossip-only') {
    printNotice(io, 'this agent only gossips, so it does not know the locks: ask another host');
  } else if (status.state !== 'quorate') {
    printNotice(io, `${status.name} is ${status.state}, so this list may be out of date`);
  }
  return EXIT.done;
}

const HEADER = ['LOCK', 'STATE', 'HOLDER', 'TOKEN', 'HELD FOR', 'WAITING'];

/**
 * Returns the locks, with the hosts that are waiting for each. Only voters know who is waiting, so
 * if our agent is quorate but not a voter, we ask the leader, which is one of the voters. `waiting`
 * is null if we can't find out.
 */
async function locksWithWaiters(
  agent: AgentClient,
  { state, quorum, leader }: StatusJson,
): Promise<readonly LockJson[]> {
  const { locks } = await agent.requestJson('GET', '/v1/locks');
  if (state !== 'quorate' || quorum?.isVoter !== false || leader === null) return locks;
  const answer = await agent.requestJson('GET', `/at/${leader.name}/v1/locks`).catch(() => null);
  const waiting = new Map(parseWaiters(answer)?.locks.map((lock) => [lock.name, lock.waiting]));
  return locks.map((lock) => ({ ...lock, waiting: waiting.get(lock.name) ?? null }));
}

/** Returns a lock's table rows: one for each holder, or a single row if nobody holds it. */
function rowsOf({ name, holders, stopped, waiting }: LockJson, status: StatusJson): Cell[][] {
  const waiters = waiting === null ? '?' : waiting.join(',');
  const holderRows = holders.map(({ member, token, heldMs }) => {
    // If this host is fenced, it has lost its locks, even though our outdated list still names it
    // as the holder.
    if (status.state === 'fenced' && member === status.name) {
      return ['lost', member, String(token), ''];
    }
    const heldFor = heldMs === null ? '' : shortDuration(heldMs);
    return [stopped === null ? 'held' : 'stopping', member, String(token), heldFor];
  });
  const rows =
    holderRows.length > 0 ? holderRows : [[stopped === null ? 'free' : 'stopped', '', '', '']];
  return rows.map((row) => [name, ...row, waiters].map((text) => ({ text })));
}
