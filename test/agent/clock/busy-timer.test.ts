// The agent's timer while packets keep arriving.

import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HostTimer } from '../../../src/agent/clock/clock.ts';
import { asMonotonic } from '../../../src/quorum/index.ts';

test('an overdue timer fires although a packet arms it again in every turn', async () => {
  const nowMs = () => asMonotonic(performance.now());
  const timer = new HostTimer({ nowMs });
  onTestFinished(() => timer.disarm());
  const tick = vi.fn();
  for (let turn = 0; turn < 20; turn++) {
    // Two packets, of which the second takes 3 ms to handle.
    timer.arm(nowMs(), tick);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3);
    timer.arm(nowMs(), tick);
    await nextTurn();
  }
  expect(tick.mock.calls.length).toBeGreaterThanOrEqual(19);
});
