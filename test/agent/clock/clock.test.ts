// The agent's clock and timer. The timer runs against a simulated clock and fake timeouts.

import { readFileSync } from 'node:fs';
import { performance } from 'node:perf_hooks';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { HostClock, HostTimer } from '../../../src/agent/clock/clock.ts';
import { asMonotonic, type MonotonicMs, NEVER } from '../../../src/quorum/index.ts';

let nowMs = 0;
const clock = { nowMs: (): MonotonicMs => asMonotonic(nowMs) };

beforeEach(() => {
  nowMs = 1000;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
});
afterEach(() => {
  // Without this, the next test file in this process would inherit a setTimeout that never fires.
  vi.restoreAllMocks();
  vi.useRealTimers();
});

function pass(ms: number): void {
  for (let i = 0; i < ms; i++) {
    nowMs += 1;
    vi.advanceTimersByTime(1);
  }
}

test('the boot clock never goes back, even if uptime has a resolution of one second', () => {
  const os = process.getBuiltinModule('node:os');
  const host = new HostClock();
  const before = host.bootMs();
  vi.spyOn(os, 'uptime').mockReturnValue(Math.floor(os.uptime()) - 1);
  expect(host.bootMs()).toBeGreaterThanOrEqual(before);
});

describe('the timer', () => {
  test('fires once, and not too early', () => {
    const firedAt: number[] = [];
    new HostTimer(clock).arm(asMonotonic(1010.4), () => firedAt.push(nowMs));
    pass(100);
    expect(firedAt).toEqual([1011]);
  });

  test('fires immediately, but asynchronously, for a time in the past', () => {
    const fire = vi.fn();
    const set = vi.spyOn(globalThis, 'setTimeout');
    new HostTimer(clock).arm(asMonotonic(5), fire);
    // Node 24 prints a warning for a negative delay.
    expect(set).toHaveBeenCalledWith(expect.any(Function), 1);
    expect(fire).not.toHaveBeenCalled();
    pass(1);
    expect(fire).toHaveBeenCalledTimes(1);
  });

  test('measures how late it is, even if a packet replaces it before it can fire', () => {
    const timer = new HostTimer(clock);
    timer.arm(asMonotonic(nowMs + 50), () => {});
    timer.arm(asMonotonic(nowMs + 100), () => {});
    expect(timer.delaySeconds.count).toBe(0);

    nowMs += 2100;
    timer.arm(asMonotonic(5), () => {});
    expect(timer.delaySeconds).toMatchObject({ count: 1, sum: 2 });

    // A deadline that had already passed when it was set isn't the event loop's fault.
    pass(1);
    timer.disarm();
    expect(timer.delaySeconds).toMatchObject({ count: 2, sum: 2.001 });
  });

  test('is replaced by each call', () => {
    const first = vi.fn();
    const firedAt: number[] = [];
    const timer = new HostTimer(clock);
    timer.arm(asMonotonic(1010), first);
    timer.arm(asMonotonic(1005), first);
    timer.arm(asMonotonic(1050), () => firedAt.push(nowMs));
    pass(100);
    expect(first).not.toHaveBeenCalled();
    expect(firedAt).toEqual([1050]);
  });

  test('can be set again in its own callback', () => {
    const firedAt: number[] = [];
    const timer = new HostTimer(clock);
    const fire = (): void => {
      firedAt.push(nowMs);
      if (firedAt.length < 3) timer.arm(asMonotonic(nowMs + 10), fire);
    };
    timer.arm(asMonotonic(1010), fire);
    pass(100);
    expect(firedAt).toEqual([1010, 1020, 1030]);
  });

  test('does not fire once it is canceled', () => {
    const fire = vi.fn();
    const timer = new HostTimer(clock);
    timer.arm(asMonotonic(1010), fire);
    timer.disarm();
    timer.arm(asMonotonic(1010), fire);
    timer.arm(NEVER, fire);
    pass(100);
    expect(fire).not.toHaveBeenCalled();
    expect(vi.getTimerCount()).toBe(0);
  });

  test('supports times beyond the limit of setTimeout', () => {
    const fire = vi.fn();
    const farMs = 2 ** 31 + 5000;
    new HostTimer(clock).arm(asMonotonic(nowMs + farMs), fire);
    nowMs += 2 ** 31 - 1;
    vi.advanceTimersByTime(2 ** 31 - 1);
    expect(fire).not.toHaveBeenCalled();
    nowMs += 5001;
    vi.advanceTimersByTime(5001);
    expect(fire).toHaveBeenCalledTimes(1);
  });
});

test('the clock never goes back, and converts its times to wall-clock time', () => {
  const host = new HostClock();
  const first = host.nowMs();
  const later = host.nowMs();
  expect(later).toBeGreaterThanOrEqual(first);
  expect(host.wallClockMs(asMonotonic(later + 60_000)) - host.wallClockMs(later)).toBeGreaterThan(
    59_000,
  );
});

test('the displayed time of an event only changes when the wall clock is set', () => {
  let wallMs = 1_000_000;
  let elapsedMs = 0;
  const host = new HostClock();
  vi.spyOn(Object.getPrototypeOf(performance), 'now').mockImplementation(() => elapsedMs);
  vi.spyOn(Date, 'now').mockImplementation(() => Math.floor(wallMs + elapsedMs));
  onTestFinished(() => void vi.restoreAllMocks());
  const first = host.wallClockMs(asMonotonic(5));
  for (; elapsedMs < 100; elapsedMs += 0.3) expect(host.wallClockMs(asMonotonic(5))).toBe(first);
  wallMs += 3_600_000;
  expect(host.wallClockMs(asMonotonic(5)) - first).toBeGreaterThan(3_599_000);
});

test('the boot clock matches the uptime of the system', () => {
  const read = (): number => Number(readFileSync('/proc/uptime', 'utf8').split(' ')[0]) * 1000;
  const before = read();
  const bootMs = new HostClock().bootMs();
  expect(bootMs).toBeGreaterThanOrEqual(before);
  // The resolution is 10 ms.
  expect(bootMs).toBeLessThan(read() + 11);
});
