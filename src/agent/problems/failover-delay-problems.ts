// Tells the operator what the failover delay (R13) is holding up, and until when.

import { exactDuration, timeOfDay } from '../../base/time.ts';
import type { FailoverDelayView } from '../../quorum/index.ts';
import type { Problem } from '../context.ts';

export function failoverDelayProblems(failoverDelay: FailoverDelayView | null): Problem[] {
  if (failoverDelay === null || failoverDelay.longestMs === 0) return [];
  const { isCutOff, isHeardByMajority, leaseMs, silent, recoversInMs } = failoverDelay;
  const problems: Problem[] = silent.map(({ name, endsInMs }) => ({
    code: 'host-unresponsive',
    subject: name,
    message: `${name} may still run its services, because of the failover delay: they can start again ${deadlineText(endsInMs)}`,
    hint: 'if that host is only cut off, repair its network. A shorter failover delay cannot end this wait, because the host would not hear of it',
  }));
  if (isCutOff && isHeardByMajority)
    problems.push({
      code: 'no-majority',
      message: `most voters answer, but confirm no lease before they have a session themselves: the services of this host continue, and stop ${deadlineText(leaseMs)}`,
      hint: 'after a crash or a power failure of these voters, wait: services start again when their last sessions have ended',
    });
  else if (isCutOff)
    problems.push({
      code: 'no-majority',
      message: `no majority of the voters answers: the services of this host continue, and stop ${deadlineText(leaseMs)}`,
      hint: 'repair the network before then. To test the connections: quorate doctor',
    });
  if (recoversInMs > 0)
    problems.push({
      code: 'waiting-for-session',
      message: `hosts that were only cut off may still run services, because of the failover delay: this cluster starts them ${deadlineText(recoversInMs)}`,
      hint: 'wait until then',
    });
  return problems;
}

function deadlineText(inMs: number): string {
  return `at ${timeOfDay(Date.now() + inMs)}, in ${exactDuration(inMs)}`;
}
