// Which histories of the host `a` contain a fence that nobody asked for.

import { expect, test } from 'vitest';
import { type EventType, IDS_PER_RUN } from '../../../src/agent/events/event-log.ts';
import { LastFence } from '../../../src/agent/events/last-fence.ts';

// A bar is a restart. The second event of the first run happens at 12 ms, and so on.
test.for([
  ['quorate a', 0],
  ['quorate a, member-stopped a | quorate a', 0],
  ['quorate a, member-left a | quorate a', 0],
  ['member-joined a | quorate a', 0],
  ['quorate a, fenced a | quorate a', 12],
  ['quorate a, member-stopped b | member-joined a, quorate a', 21],
  ['quorate a | quorate a, member-stopped a | quorate a', 21],
] as const)('%s: %i', ([history, timeMs]) => {
  const lastFence = new LastFence();
  for (const [run, events] of history.split(' | ').entries()) {
    for (const [index, event] of events.split(', ').entries()) {
      const [type, member] = event.split(' ') as [EventType, string];
      const occurredAt = new Date(10 * (run + 1) + index + 1).toISOString();
      lastFence.track({ id: run * IDS_PER_RUN + index, type, member, occurredAt, reason: '' });
    }
  }
  expect(lastFence.timeMs).toBe(timeMs);
});
