// Tells the operator what the failover delay is holding up, and until when.
//
// The *failover delay* is extra time that an operator adds to every lease, so that services survive
// a short network outage (R13 in quorum/RULES.md). In return, the voters wait that much longer
// before they replace a silent host.

import { detailedDuration, timeOfDay } from '../../base/time.ts';
import type { FailoverDelayView } from '../../quorum/index.ts';
import type { Problem } from '../context.ts';

/**
 * Returns a problem for each of these effects of the delay:
 * - A host is silent, but can't be replaced yet.
 * - We have lost the majority, and only the delay keeps our own lease alive.
 * - The cluster has to wait before it starts anything after `quorate voters recover`.
 */
export function failoverDelayProblems(failoverDelay: FailoverDelayView | null): Problem[] {
  if (failoverDelay === null || failoverDelay.longestMs === 0) return [];
  const { isLivingOffDelay, isHeardByMajority, leaseLeftMs, silent, recoversInMs } = failoverDelay;
  const problems: Problem[] = silent.map(({ name, endsInMs }) => ({
    code: 'host-unresponsive',
    subject: name,
    message:
      `${name} may still be running its services because of the failover delay: ` +
      `they can start again ${formatDeadline(endsInMs)}`,
    hint:
      'if that host is only cut off, repair its network. ' +
      'A shorter failover delay cannot end this wait, ' +
      'because that host would never learn of the change',
  }));
  if (isLivingOffDelay && isHeardByMajority) {
    problems.push({
      code: 'no-majority',
      message:
        'most voters answer, but cannot renew leases until they have sessions of their own: ' +
        `this host's services keep running, but will stop ${formatDeadline(leaseLeftMs)}`,
      hint:
        'after a crash or a power failure of these voters, wait: ' +
        'services start again when their last sessions have ended',
    });
  } else if (isLivingOffDelay) {
    problems.push({
      code: 'no-majority',
      message:
        'this host cannot reach a majority of the voters: its services keep running, ' +
        `but will stop ${formatDeadline(leaseLeftMs)}`,
      hint: 'repair the network before then. To test the connections: quorate doctor',
    });
  }
  if (recoversInMs > 0) {
    problems.push({
      code: 'waiting-for-session',
      message:
        'hosts that were only cut off may still be running services because of the failover ' +
        `delay: this cluster will start them ${formatDeadline(recoversInMs)}`,
      hint: 'wait until then',
    });
  }
  return problems;
}

/** Formats the moment `inMs` from now, both as a time of day and as a duration. */
function formatDeadline(inMs: number): string {
  return `at ${timeOfDay(Date.now() + inMs)}, in ${detailedDuration(inMs)}`;
}
