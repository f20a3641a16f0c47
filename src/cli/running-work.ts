// Tells the user which running work `quorate drain` or `quorate leave` has to wait for.

import { GRACE_MS } from '../api-types.ts';
import { describeWait, longestWaitMs } from '../base/running-work.ts';
import { withAgent } from './find-agent.ts';
import type { Io } from './output.ts';
import type { CommandLine } from './parse.ts';
import { printNotice } from './progress.ts';

/**
 * Returns how many milliseconds the work on `host` (by default this host) may take to stop. Prints
 * a notice if that exceeds the default grace period. Returns 0 if we can't ask that host's agent,
 * since no other agent knows.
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
