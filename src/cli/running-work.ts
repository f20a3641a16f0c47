// Says what a drain or a leave has to wait for.

import { GRACE_MS } from '../api-types.ts';
import { describeWait, longestWaitMs } from '../base/running-work.ts';
import { withAgent } from './find-agent.ts';
import type { Io } from './output.ts';
import type { CommandLine } from './parse.ts';
import { printNotice } from './progress.ts';

/** Returns how long the host's work may take. Only its own agent knows, and that may be down. */
export async function announceWait(args: CommandLine, io: Io, host?: string): Promise<number> {
  const { locks } = await withAgent(args, io, (agent) => agent.locks(undefined, host)).catch(
    () => ({
      locks: [],
    }),
  );
  const work = locks.flatMap(({ name, holders }) =>
    holders
      .map(({ endsWithinMs }) => (endsWithinMs === undefined ? null : { name, endsWithinMs }))
      .filter((work) => work !== null),
  );
  const slow = work.filter(({ endsWithinMs }) => endsWithinMs > GRACE_MS.default);
  if (slow.length > 0) printNotice(io, describeWait(slow));
  return longestWaitMs(work);
}
