// @module-tag slow

import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { tagKey } from '../../../src/membership/index.ts';
import { startedAgent } from '../../support/agents/in-process.ts';

// With one pass per step, a program with 440 waiting jobs could stall its agent past the lease.
test('many steps in one turn of the event loop lead to one pass over the lease clients', async () => {
  const { handle } = await startedAgent();
  await setImmediate();
  const reevaluate = vi.spyOn(handle.leases, 'reevaluate');
  const idBefore = handle.events.lastId;

  for (let i = 0; i < 10; i++) {
    void handle.command({ kind: 'set-values', changes: { [tagKey('step')]: String(i) } });
  }
  expect(handle.events.lastId - idBefore).toBe(10);
  expect(reevaluate).not.toHaveBeenCalled();

  await setImmediate();
  expect(reevaluate).toHaveBeenCalled();
  expect(reevaluate.mock.calls.length).toBeLessThan(10);
});
