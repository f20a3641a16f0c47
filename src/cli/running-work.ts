// Tells the user which running work `quorate drain` or `quorate leave` has to wait for.

import { GRACE_MS } from '../api-types.ts';
import { describeWait, longestWaitMs } from '../base/running-work.ts';
import { withAgent } from './find-agent.ts';
import type { Io } from './output.ts';
import type { CommandLine } from './parse.ts';
import { printNotice } from './progress.ts';

/**
 * Returns how many milliseconds the lock holders on `host` (by default this host) may take to stop.
 * If one may take longer than the default grace period, we also print a notice. Only that host's
 * agent knows these times, so we return 0 if we can't reach it.
 */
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
  const slowWork = work.filter(({ endsWithinMs }) => endsWithinMs > GRACE_MS.default);
  if (slowWork.length > 0) printNotice(io, describeWait(slowWork));
  return longestWaitMs(work);
}
