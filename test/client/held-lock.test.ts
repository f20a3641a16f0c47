// Taking up many grants at once must not keep a program from noticing that it has lost a lock (R4).

import { expect, onTestFinished, test, vi } from 'vitest';
import type { LeaseHeldJson } from '../../src/api-types.ts';
import { renewBlocking } from '../../src/client/blocking-renewal.ts';
import { HOST_CLOCKS, momentOf } from '../../src/client/deadline.ts';
import { HeldLock } from '../../src/client/held-lock.ts';
import type { LeaseClient } from '../../src/client/lease-client.ts';

vi.mock('../../src/client/blocking-renewal.ts');

const FENCE_MS = 3000;
const ANSWER_MS = 200;

function grantOf(client: string): LeaseHeldJson {
  const terms = { remainingMs: FENCE_MS, fenceMs: FENCE_MS, stopMs: 1000 };
  return { type: 'grant', client, node: 'n1', sessionNumber: 1, token: 1, ...terms };
}

test('a slow agent and 40 grants do not block a program past the deadline of its first lock', async () => {
  let nowMs = 0;
  vi.spyOn(HOST_CLOCKS, 'hrMs').mockImplementation(() => nowMs);
  vi.spyOn(HOST_CLOCKS, 'bootMs').mockImplementation(() => nowMs);
  vi.mocked(renewBlocking).mockImplementation((_, clients) => {
    const sentAt = momentOf(HOST_CLOCKS);
    nowMs += ANSWER_MS;
    return clients.map((client) => ({ kind: 'answer', line: grantOf(client), sentAt }));
  });
  const never = (): Promise<never> => new Promise(() => {});
  const client = { next: never, renew: never, end: async () => {} } as unknown as LeaseClient;
  const locks = Array.from(
    { length: 40 },
    (_, i) => new HeldLock(`lock-${i}`, grantOf(`client-${i}`), client, false),
  );
  onTestFinished(async () => {
    await Promise.all(locks.map((lock) => lock.giveBack(null)));
  });

  const started = locks.map((lock) => lock.begin(new AbortController().signal, true));
  expect(locks[0]!.remainingMs()).toBeGreaterThan(FENCE_MS / 3);
  expect(await started[0]).toBe(true);
});
