// Timers that are tied to the agent's lifetime.

import { expect, onTestFinished, test, vi } from 'vitest';
import { Lifetime } from '../../src/agent/lifetime.ts';

test('periodic checks stop with the agent, including those scheduled afterwards', async () => {
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
  });
  const lifetime = new Lifetime({ info: () => {} } as never);
  const check = vi.fn();
  for (const ms of [100, 200]) lifetime.after(ms, check);
  vi.advanceTimersByTime(100);
  await lifetime.end({ code: 0, message: '', hint: '' });
  lifetime.after(100, check);
  vi.runAllTimers();
  expect(check).toHaveBeenCalledOnce();
});
