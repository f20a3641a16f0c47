// Queues for everything that other users of the host, or of the network, may ask for: requests to read-only servers, streams of events, and
// requests for locks. Each turn of the event loop answers one of each queue, so that timers, packets and lease renewals are handled in between.

import { setImmediate as nextTurn } from 'node:timers/promises';

const last = { reads: Promise.resolve(), leases: Promise.resolve() };

/**
 * Resolves one turn of the event loop after the previous caller in this queue. `leases`: programs that only hold locks do not wait for
 * reads.
 */
export function ownTurn(queue: keyof typeof last = 'reads'): Promise<void> {
  last[queue] = last[queue].then(() => nextTurn());
  return last[queue];
}
