// Which events the agent records.

import { expect, test } from 'vitest';
import { EventRecorder } from '../../src/agent/events/event-recorder.ts';
import { LockHistory } from '../../src/agent/events/lock-history.ts';
import type { Logger } from '../../src/agent/log/log.ts';

test("a holder's loss is recorded once, even if a fence follows it", () => {
  const history = { earlier: [], earlierIncidents: [], append: () => {} };
  const logger = { info: () => {} } as unknown as Logger;
  const recorder = new EventRecorder(history, new LockHistory([], () => 4500), logger);
  for (const type of ['lock-acquired', 'lock-lost', 'lock-lost'] as const)
    recorder.record({ type, member: 'n1', lock: 'web', slot: 1, token: 5, reason: '' });
  expect(recorder.counts.get('lock-lost')).toBe(1);
});
