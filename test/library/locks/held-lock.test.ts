// A program's held locks on a fake clock: when they notice a loss (R4), and what they cost.

import { setMaxListeners } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { LeaseHeldJson } from '../../../src/api-types.ts';
import { LockError } from '../../../src/library/cluster.ts';
import { renewBlocking } from '../../../src/library/locks/blocking-renewal.ts';
import { HeldLock } from '../../../src/library/locks/held-lock.ts';
import { HOST_CLOCKS, instantOf } from '../../../src/run/deadline.ts';
import type { LeaseClient } from '../../../src/run/lease-client.ts';

vi.mock('../../../src/library/locks/blocking-renewal.ts');
vi.mock('../../../src/base/real-timers.ts', () => ({
  setTimeout: (callback: () => void, ms: number) => setTimeout(callback, ms),
  clearTimeout: (timer?: NodeJS.Timeout) => clearTimeout(timer),
}));

const LEASE_MS = 3000;
const ANSWER_MS = 200;
const clock = { nowMs: 0 };
const { signal } = new AbortController();
setMaxListeners(0, signal);

function grantOf(client: string): LeaseHeldJson {
  const terms = { remainingMs: LEASE_MS, leaseMs: LEASE_MS, stopMs: 1000 };
  return { type: 'grant', client, node: 'n1', sessionNumber: 1, token: 1, ...terms };
}

const never = (): Promise<never> => new Promise(() => {});

function clientWith(renew: LeaseClient['renew']): LeaseClient {
  return { next: never, renew, end: async () => {} } as unknown as LeaseClient;
}

function useFakeClock(): void {
  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  clock.nowMs = 0;
  vi.spyOn(HOST_CLOCKS, 'hrMs').mockImplementation(() => clock.nowMs);
  vi.spyOn(HOST_CLOCKS, 'bootMs').mockImplementation(() => clock.nowMs);
}

/** The agent only answers blocking requests, and takes `ANSWER_MS` for each. */
function grantedLocks(count: number): HeldLock[] {
  useFakeClock();
  vi.mocked(renewBlocking).mockImplementation((_, clients) => {
    const sentAt = instantOf(HOST_CLOCKS);
    clock.nowMs += ANSWER_MS;
    return clients.map((client) => ({ kind: 'answer', message: grantOf(client), sentAt }));
  });
  const client = clientWith(never);
  const locks = Array.from(
    { length: count },
    (_, i) => new HeldLock(`lock-${i}`, grantOf(`client-${i}`), client, false),
  );
  onTestFinished(async () => {
    await Promise.all(locks.map((lock) => lock.release(null)));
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
  const started = locks.map((lock) => lock.takeUp(signal));
  blockFor(600, locks);
  expect(clock.nowMs).toBe(600 + ANSWER_MS);
  expect(await Promise.all(started)).not.toContain(false);
});

test('a grant is taken up along with the confirmation of a lock that is held', async () => {
  const [held, pending] = grantedLocks(2) as [HeldLock, HeldLock];
  void held.takeUp(signal);
  blockFor(600, [held]);
  const started = pending.takeUp(signal);
  blockFor(600, [pending, held]);
  expect(clock.nowMs).toBe(2 * (600 + ANSWER_MS));
  expect(await started).toBe(true);
});

test('a pending grant does not hold up work that has lost its lock', async () => {
  const [lost, pending] = grantedLocks(2);
  const started = lost!.takeUp(signal);
  blockFor(600, [lost!]);
  expect(await started).toBe(true);
  void pending!.takeUp(signal);
  lost!.lose(new LockError('lock-lost', 'it is lost', 'stop'));

  clock.nowMs += 400;
  const beforeMs = clock.nowMs;
  pending!.checkLease();
  expect(clock.nowMs).toBe(beforeMs);
});

test('a grant that cannot be taken up is given back', async () => {
  const [lock] = grantedLocks(1);
  const started = lock!.takeUp(signal);
  await vi.advanceTimersByTimeAsync(2 * LEASE_MS);
  expect(await started).toBe(false);
});

/** Takes `count` locks at different times, and counts what holding them costs over ten seconds. */
async function costOfHolding(count: number) {
  useFakeClock();
  const renewedAt = new Set<number>();
  const pass = async (ms: number): Promise<void> => {
    for (let i = 0; i < ms; i += 10) {
      clock.nowMs += 10;
      await vi.advanceTimersByTimeAsync(10);
    }
  };
  const locks: HeldLock[] = [];
  for (let i = 0; i < count; i++) {
    const message = grantOf(`client-${i}`);
    const client = clientWith(async () => {
      renewedAt.add(clock.nowMs);
      return { kind: 'answer', message, sentAt: { hrMs: clock.nowMs, bootMs: clock.nowMs } };
    });
    locks.push(new HeldLock(`lock-${i}`, message, client, false));
    await locks[i]!.takeUp(signal);
    await pass(10);
  }

  renewedAt.clear();
  const clockReads = vi.mocked(HOST_CLOCKS.bootMs).mockClear().mock.calls;
  await pass(10_000);
  const cost = {
    timers: vi.getTimerCount(),
    requests: renewedAt.size,
    clockReads: clockReads.length,
  };
  expect(locks.filter((lock) => lock.signal.aborted)).toEqual([]);
  await Promise.all(locks.map((lock) => lock.release(null)));
  return cost;
}

test('a hundred idle locks need as many timers, requests and clock reads as one', async () => {
  const ofOne = await costOfHolding(1);
  expect(ofOne).toEqual({ timers: 1, requests: 20, clockReads: 200 });
  expect(await costOfHolding(100)).toEqual(ofOne);
});

test('a reminder for one lock renews all of them at once', async () => {
  useFakeClock();
  let remind = (_: LeaseHeldJson): void => {};
  const locks = ['a', 'b'].map((name) => {
    const message = grantOf(name);
    const client = clientWith(async () => ({
      kind: 'answer',
      message,
      sentAt: instantOf(HOST_CLOCKS),
    }));
    client.next = () =>
      new Promise((resolve) => {
        remind = resolve;
      });
    return new HeldLock(name, message, client, false);
  });

  for (const lock of locks) {
    onTestFinished(() => lock.release(null));
    await lock.takeUp(signal);
  }
  clock.nowMs += 30;
  remind({ ...grantOf('b'), type: 'renew' });
  await vi.advanceTimersByTimeAsync(0);
  expect(locks.map((lock) => lock.remainingMs())).toEqual([LEASE_MS, LEASE_MS]);
});

test('a loss aborts the signal at once, even while a planned stop lets the work finish', async () => {
  useFakeClock();
  const message = { ...grantOf('client'), endReason: 'n1 is shutting down' };
  const renew = vi.fn<LeaseClient['renew']>(never);
  renew.mockResolvedValueOnce({ kind: 'answer', message, sentAt: instantOf(HOST_CLOCKS) });
  const lock = new HeldLock('billing', message, clientWith(renew), false, 60_000);
  onTestFinished(() => lock.release(null));
  await lock.takeUp(signal);

  while (clock.nowMs < LEASE_MS) {
    expect(lock.signal.aborted).toBe(false);
    blockFor(50, [lock]);
  }
  expect(lock.signal.reason).toMatchObject({ code: 'lock-lost' });
});

test('a lock is kept if every renewal takes more than a third of the lease', async () => {
  useFakeClock();
  const message = grantOf('client');
  const answerMs = 1200;
  const client = clientWith(async (timeoutMs) => {
    const sentAt = instantOf(HOST_CLOCKS);
    if (clock.nowMs === 0) return { kind: 'answer', message, sentAt };
    await new Promise((resolve) => setTimeout(resolve, Math.min(answerMs, timeoutMs)));
    if (timeoutMs < answerMs) return { kind: 'silence', reason: 'timed out' };
    return { kind: 'answer', message, sentAt };
  });

  const lock = new HeldLock('lock', message, client, false);
  onTestFinished(() => lock.release(null));
  await lock.takeUp(signal);
  while (clock.nowMs < 3 * LEASE_MS) {
    clock.nowMs += 50;
    await vi.advanceTimersByTimeAsync(50);
  }
  expect(lock.signal.aborted).toBe(false);
});
