// Taking up grants must not keep a program from noticing that it has lost a lock (R4).

import { setMaxListeners } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { LeaseHeldJson } from '../../src/api-types.ts';
import { renewBlocking } from '../../src/library/blocking-renewal.ts';
import { LockError } from '../../src/library/cluster.ts';
import { HeldLock } from '../../src/library/held-lock.ts';
import { HOST_CLOCKS, momentOf } from '../../src/run/deadline.ts';
import type { LeaseClient } from '../../src/run/lease-client.ts';

vi.mock('../../src/library/blocking-renewal.ts');

const FENCE_MS = 3000;
const ANSWER_MS = 200;
const clock = { nowMs: 0 };
const { signal } = new AbortController();
setMaxListeners(0, signal);

function grantOf(client: string): LeaseHeldJson {
  const terms = { remainingMs: FENCE_MS, fenceMs: FENCE_MS, stopMs: 1000 };
  return { type: 'grant', client, node: 'n1', sessionNumber: 1, token: 1, ...terms };
}

/** Locks on a fake clock. The agent only answers blocking requests, and takes `ANSWER_MS` each. */
function grantedLocks(count: number): HeldLock[] {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  clock.nowMs = 0;
  vi.spyOn(HOST_CLOCKS, 'hrMs').mockImplementation(() => clock.nowMs);
  vi.spyOn(HOST_CLOCKS, 'bootMs').mockImplementation(() => clock.nowMs);
  vi.mocked(renewBlocking).mockImplementation((_, clients) => {
    const sentAt = momentOf(HOST_CLOCKS);
    clock.nowMs += ANSWER_MS;
    return clients.map((client) => ({ kind: 'answer', message: grantOf(client), sentAt }));
  });
  const never = (): Promise<never> => new Promise(() => {});
  const client = { next: never, renew: never, end: async () => {} } as unknown as LeaseClient;
  const locks = Array.from(
    { length: count },
    (_, i) => new HeldLock(`lock-${i}`, grantOf(`client-${i}`), client, false),
  );
  onTestFinished(async () => {
    await Promise.all(locks.map((lock) => lock.giveBack(null)));
    vi.useRealTimers();
  });
  return locks;
}

/** Blocks the event loop, and then gives every lock its tick. */
function blockFor(ms: number, locks: readonly HeldLock[]): void {
  clock.nowMs += ms;
  for (const lock of locks) lock.checkLease();
}

test('a busy program takes up 40 grants with one request', async () => {
  const locks = grantedLocks(40);
  const started = locks.map((lock) => lock.begin(signal));
  blockFor(600, locks);
  expect(clock.nowMs).toBe(600 + ANSWER_MS);
  expect(await Promise.all(started)).not.toContain(false);
});

test('a grant is taken up along with the confirmation of a lock that is held', async () => {
  const [held, pending] = grantedLocks(2) as [HeldLock, HeldLock];
  void held.begin(signal);
  blockFor(600, [held]);
  const started = pending.begin(signal);
  blockFor(600, [pending, held]);
  expect(clock.nowMs).toBe(2 * (600 + ANSWER_MS));
  expect(await started).toBe(true);
});

test('a pending grant does not hold up work that has lost its lock', async () => {
  const [lost, pending] = grantedLocks(2);
  const started = lost!.begin(signal);
  blockFor(600, [lost!]);
  expect(await started).toBe(true);
  void pending!.begin(signal);
  lost!.lose(new LockError('lock-lost', 'it is lost', 'stop'));

  clock.nowMs += 400;
  const beforeMs = clock.nowMs;
  pending!.checkLease();
  expect(clock.nowMs).toBe(beforeMs);
});

test('a grant that cannot be taken up is given back', async () => {
  const [lock] = grantedLocks(1);
  const started = lock!.begin(signal);
  await vi.advanceTimersByTimeAsync(2 * FENCE_MS);
  expect(await started).toBe(false);
});
