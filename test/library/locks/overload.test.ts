// A program that requests locks faster than its agent grants them. Time passes in steps that the
// test controls, so the speed of the machine plays no part.
//
// @module-tag slow

import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../src/library/index.ts';
import { PERMIT_COUNT } from '../../../src/library/locks/permits.ts';
import { HOST_CLOCKS, instantOf } from '../../../src/run/deadline.ts';

const GRANT_STEPS = 16;
const TIMEOUT_STEPS = 3 * GRANT_STEPS;
const RUN_STEPS = 8 * TIMEOUT_STEPS;

const time = { step: 0, timers: new Map<number, (() => void)[]>() };

function after(steps: number, callback: () => void): void {
  time.timers.set(time.step + steps, [...(time.timers.get(time.step + steps) ?? []), callback]);
}

async function pass(steps: number): Promise<void> {
  for (let i = 0; i < steps; i++) {
    await nextTurn();
    for (const callback of time.timers.get(++time.step) ?? []) callback();
  }
  await nextTurn();
}

// An agent that grants any lock after GRANT_STEPS. Its token is the `graceMs` that was asked for.
vi.mock('../../../src/run/lease-client.ts', () => ({
  LeaseClient: class {
    readonly #grant;
    close = (): void => {};
    constructor(_: string, { lock }: { lock: { graceMs: number } }) {
      const terms = { remainingMs: 3_600_000, leaseMs: 3_600_000, stopMs: 1000, sessionNumber: 1 };
      this.#grant = { ...terms, type: 'grant', client: 'c', token: lock.graceMs };
    }
    next = () =>
      new Promise((resolve) => {
        this.close = () => resolve(null);
        after(GRANT_STEPS, () => resolve(this.#grant));
      });
    renew = async () => ({ kind: 'answer', message: this.#grant, sentAt: instantOf(HOST_CLOCKS) });
    end = async () => this.close();
  },
}));

function timeout(steps: number): AbortSignal {
  const controller = new AbortController();
  after(steps, () => controller.abort());
  return controller.signal;
}

function connectedLocks() {
  const cluster = connect({ socketPath: '/nowhere/q.sock' });
  onTestFinished(() => cluster.close());
  return cluster.locks;
}

/** Makes numbered requests for `lockCount` locks in turn, twice as fast as they can be granted. */
async function overload(
  lockCount: number,
  hasTimeout = (_: number) => true,
  graceMsOf = (_: number) => 10_000,
) {
  const locks = connectedLocks();
  const capacity = (RUN_STEPS / GRANT_STEPS) * Math.min(lockCount, PERMIT_COUNT);
  const granted: number[] = [];
  for (let i = 0; i < 2 * capacity; i++) {
    const options = {
      graceMs: graceMsOf(i),
      ...(hasTimeout(i) && { signal: timeout(TIMEOUT_STEPS) }),
    };
    locks.request(`lock-${i % lockCount}`, options, () => granted.push(i)).catch(() => {});
    await pass(RUN_STEPS / (2 * capacity));
  }
  return { capacity, granted };
}

test.each([1, 4, 30, 10_000])(
  'requests for %i locks get at least half of the capacity',
  async (lockCount) => {
    const { capacity, granted } = await overload(lockCount);
    expect(granted.length).toBeGreaterThan(capacity / 2);
  },
);

test('requests for one lock get at least half of the capacity although their options differ', async () => {
  const { capacity, granted } = await overload(
    1,
    () => true,
    (i) => 10_000 + (i % 2),
  );
  expect(granted.length).toBeGreaterThan(capacity / 2);
});

test('requests for the same lock stay in order', async () => {
  const { granted } = await overload(20, (i) => i % 7 !== 0);
  for (let lock = 0; lock < 20; lock++) {
    const order = granted.filter((i) => i % 20 === lock);
    expect(order).toEqual(order.toSorted((a, b) => a - b));
  }
});

test('requests without a timeout get their turn while the overload lasts', async () => {
  const patient = Array.from({ length: 10 }, (_, i) => 100 + i);
  const { granted } = await overload(10_000, (i) => !patient.includes(i));
  expect(granted).toEqual(expect.arrayContaining(patient));
});

test('`acquire` takes the place of a `request` that was canceled', async () => {
  const locks = connectedLocks();
  locks.request('billing', { signal: timeout(GRANT_STEPS - 2) }, () => {}).catch(() => {});
  const second = locks.acquire('billing', { signal: timeout(GRANT_STEPS + 2) });
  await Promise.all([second.then((lock) => lock.release()), pass(2 * GRANT_STEPS)]);
});

test('a request does not inherit the options of one that was canceled', async () => {
  const locks = connectedLocks();
  locks.request('billing', { graceMs: 1, signal: timeout(1) }, () => {}).catch(() => {});
  const second = locks.request('billing', { graceMs: 2 }, ({ token }) => token);
  await pass(2 * GRANT_STEPS);
  expect(await second).toBe(2);
});
