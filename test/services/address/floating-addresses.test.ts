// How a floating address is renewed. The test plays the part of `ip`, and moves the clock.

import { execFile, spawn } from 'node:child_process';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { findProgram } from '../../../src/cli/find-program.ts';
import { FloatingAddresses } from '../../../src/services/address/floating-addresses.ts';

vi.mock('node:child_process', () => ({
  execFile: vi.fn(),
  spawn: vi.fn(() => ({ on: () => {} })),
}));
vi.mock('../../../src/cli/find-program.ts');
vi.mock('../../../src/base/ipv6-state.ts', () => ({ ipv6StateOf: () => ({ isTentative: false }) }));

const ADDRESS = { ip: '192.0.2.7', cidr: '192.0.2.7/24', device: 'eth0' };
/** The shortest T_stop plus T_lag of a lease that can carry an address. */
const MARGIN_MS = 1250;
/** The kernel can remove an expired address this late. */
const KERNEL_LAG_MS = 1000;

interface IpRun {
  readonly timeoutMs: number;
  readonly lifetimeMs: number;
  readonly end: (error: Error | null) => void;
}

let runs: IpRun[];

beforeEach(() => {
  runs = [];
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  vi.mocked(findProgram).mockImplementation((name) => ({ kind: 'found', path: `/bin/${name}` }));
  const fakeExecFile = (
    _program: string,
    _args: string[],
    { timeout }: { timeout: number },
    done: (error: Error | null, stdout: string, stderr: string) => void,
  ) => {
    const onInput = (batch: string): void => {
      const lifetimeMs = 1000 * Number(/valid_lft (\d+)/.exec(batch)?.[1]);
      runs.push({ timeoutMs: timeout, lifetimeMs, end: (error) => done(error, '', '') });
    };
    return { stdin: { on: () => {}, end: onInput } };
  };
  vi.mocked(execFile).mockImplementation(fakeExecFile as unknown as typeof execFile);
});

/** Starts to hold the address, and returns once `ip` has added it. */
async function holdAddress(leaseLeftMs: () => number, address = ADDRESS) {
  const manager = new FloatingAddresses(undefined);
  vi.spyOn(manager, 'check').mockResolvedValue(false);
  vi.spyOn(manager, 'ownerOf').mockResolvedValue(null);
  const onLost = vi.fn();
  const held = manager.hold(address, Promise.resolve(), leaseLeftMs, onLost, () => {});
  await vi.advanceTimersByTimeAsync(1);
  runs.shift()?.end(null);
  await held.added;
  return { held, onLost };
}

test('an address is gone before another host may add it, however late `ip` and the kernel are', async () => {
  let leaseLeftMs = 3000;
  await holdAddress(() => leaseLeftMs);
  for (; leaseLeftMs >= 1000; leaseLeftMs -= 50) {
    await vi.advanceTimersToNextTimerAsync();
    const [run] = runs.splice(0) as [IpRun];
    expect(run.timeoutMs + run.lifetimeMs + KERNEL_LAG_MS).toBeLessThanOrEqual(
      leaseLeftMs + MARGIN_MS,
    );
    run.end(null);
  }

  await vi.advanceTimersByTimeAsync(5000);
  expect(runs).toStrictEqual([]);
});

/** An address that is really on its interface. */
const PRESENT = { ip: '127.0.0.1', cidr: '127.0.0.1/8', device: 'lo' };

test.each([3000, 9000])('an address lasts as long as its lease of %i ms', async (leaseMs) => {
  let leaseEndsAtMs = Date.now() + leaseMs - 300;
  let expiresAtMs = 0;
  const { held } = await holdAddress(() => leaseEndsAtMs - Date.now(), PRESENT);
  for (let ms = 0; ms < 2 * leaseMs; ms += 50) {
    // Each extension takes 30 ms to get here.
    if (ms % (leaseMs / 3) === 0) leaseEndsAtMs = Date.now() + leaseMs - 30;
    held.prolong();
    const startedAtMs = Date.now();
    await vi.advanceTimersByTimeAsync(50);
    for (const { lifetimeMs, timeoutMs, end } of runs.splice(0)) {
      expiresAtMs = startedAtMs + lifetimeMs;
      expect(expiresAtMs + timeoutMs + KERNEL_LAG_MS).toBeLessThanOrEqual(
        leaseEndsAtMs + MARGIN_MS,
      );
      end(null);
    }

    expect(expiresAtMs).toBeGreaterThanOrEqual(leaseEndsAtMs);
  }
});

test('a lifetime is cut short if a suspend has used up part of the lease', async () => {
  let leaseLeftMs = 9000;
  await holdAddress(() => leaseLeftMs, PRESENT);
  leaseLeftMs = 4500;
  await vi.advanceTimersByTimeAsync(500);
  expect(runs).toMatchObject([{ lifetimeMs: 4000 }]);
});

test('a lifetime of one second is renewed with most of it to spare', async () => {
  await holdAddress(() => 1500);
  await vi.advanceTimersByTimeAsync(200);
  expect(runs).toMatchObject([{ lifetimeMs: 1000 }]);
});

test.each([ADDRESS, { ip: 'fd77::7', cidr: 'fd77::7/64', device: 'eth0' }])(
  '$ip is announced for as long as it is held',
  async (address) => {
    await holdAddress(() => 3000, address);
    const renewForAMinute = async (): Promise<void> => {
      for (let i = 0; i < 120; i++) {
        await vi.advanceTimersByTimeAsync(500);
        runs.shift()?.end(null);
      }
    };
    await renewForAMinute();
    vi.mocked(spawn).mockClear();
    await renewForAMinute();
    expect(spawn).toHaveBeenCalledTimes(6);
  },
);

test('the source of the timer around `ip` is not on its command line, where `ps` would show it', async () => {
  await holdAddress(() => 3000);
  const args = vi.mocked(execFile).mock.lastCall?.[1] as string[];
  expect(args.join(' ')).toMatch(/^.{1,100} \/bin\/ip -force -batch -$/);
});

test('a pause that makes `ip` time out does not fail the service', async () => {
  const { onLost } = await holdAddress(() => 3000);
  await vi.advanceTimersToNextTimerAsync();
  await vi.advanceTimersByTimeAsync(1800);
  runs.shift()!.end(new Error('killed'));
  await vi.advanceTimersByTimeAsync(50);
  runs.shift()!.end(null);
  expect(onLost).not.toHaveBeenCalled();
});

test('a tool that is uninstalled fails the service rather than the supervisor, which retries at once', async () => {
  const { onLost } = await holdAddress(() => 3000);
  vi.mocked(findProgram).mockReturnValue({ kind: 'not-found', reason: '', hint: '' });
  for (let i = 0; i < 2; i++) {
    await vi.advanceTimersToNextTimerAsync();
    runs.shift()?.end(Object.assign(new Error('spawn perl ENOENT'), { code: 'ENOENT' }));
  }
  expect(onLost).toHaveBeenCalledWith('cannot keep 192.0.2.7 on eth0: `perl` is missing');

  await vi.advanceTimersByTimeAsync(50);
  expect(runs).toHaveLength(1);
});

test('an `ip` that survives SIGKILL fails the service, and its address never counts as dropped', async () => {
  const { held, onLost } = await holdAddress(() => 3000);
  await vi.advanceTimersByTimeAsync(6000);
  expect(onLost).toHaveBeenCalledWith(expect.stringContaining('`ip` hangs'));
  held.drop();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(held.isDropped).toBe(false);
});
