// The failover delay of the cluster and what it costs, for `quorate status` and `quorate failover-delay`.

import type { StatusJson } from '../../api-types.ts';
import { exactDuration, timeOfDay } from '../../base/time.ts';

export function failoverDelayText({ failoverDelay, lease, time }: StatusJson): string {
  if (lease === null) return 'This agent is not in a cluster yet.';
  const {
    ms = 0,
    until = null,
    revertToMs = 0,
    isKnown = true,
    failoverMs = lease.failMs,
  } = failoverDelay ?? {};
  const leftMs = Math.max(0, Date.parse(until ?? time) - Date.parse(time));
  const lasts =
    leftMs === 0
      ? 'until all hosts answer'
      : `for another ${exactDuration(leftMs)} (until ${timeOfDay(until ?? time)})`;
  const end = until === null ? '' : ` ${lasts}, then ${exactDuration(revertToMs)}`;
  const why = isKnown ? '' : '. That time gets shorter when all hosts know the new failover delay';
  const stops = `Without a majority, services stop after ${exactDuration(lease.fenceMs + ms)}.`;
  return `Failover delay ${exactDuration(ms)}${end}. ${stops} If a host fails, they start elsewhere after ${exactDuration(failoverMs)}${why}.`;
}
