// How we ask systemd's tools for something. The test plays their part, and moves the clock.

import { type ChildProcess, execFile } from 'node:child_process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { timeSpanMs } from '../../../src/services/systemd/queued-start.ts';
import { outputOfRun, systemctl } from '../../../src/services/systemd/systemctl.ts';
import { whyNotService } from '../../../src/services/systemd/unit-check.ts';

vi.mock('node:child_process', () => ({ execFile: vi.fn() }));

// A restart waits for the last lines of the failed run, and the journal may be on a hung disk.
test('a journalctl that survives SIGKILL is given up on', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const kill = vi.fn();
  vi.mocked(execFile).mockReturnValue({ kill } as unknown as ChildProcess);

  const onLines = vi.fn();
  outputOfRun('an-invocation', 3).then(onLines);
  await vi.advanceTimersByTimeAsync(11_000);
  expect(onLines).toHaveBeenCalledWith([]);
  expect(kill).toHaveBeenCalledWith('SIGKILL');
});

// A service used to keep its lock for good, and never start.
test('a systemctl that survives SIGKILL is given up on, and the message says why', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  vi.mocked(execFile).mockReturnValue({ kill: vi.fn() } as unknown as ChildProcess);

  const onResult = vi.fn();
  systemctl(['start', 'quorate-web.slice']).then(onResult);
  await vi.advanceTimersByTimeAsync(11_000);
  expect(onResult).toHaveBeenCalledWith('systemctl did not finish within 10 s');
});

// The exception used to end the supervisor, which renews the leases of all services.
test('a lack of memory for systemctl is an ordinary failure', async () => {
  vi.mocked(execFile).mockImplementationOnce(() => {
    throw new Error('spawn ENOMEM');
  });
  expect(await systemctl(['reset-failed', 'web.service'])).toBe('spawn ENOMEM');
});

test.each([
  ['1min 30s', 90_000],
  ['1.500000s', 1500],
  ['infinity', Number.POSITIVE_INFINITY],
  ['', Number.POSITIVE_INFINITY],
])('a timeout of "%s" lasts %d ms', (text, ms) => {
  expect(timeSpanMs(text)).toBe(ms);
});

// A mount unit stays active after a move, so two hosts would write to one file system.
test('a unit that mounts a disk is pointed to the recipe for shared disks', () => {
  const unit = { Id: 'db.service', LoadState: 'loaded', ExecStartPre: 'mount /dev/sdb1 /srv' };
  expect(whyNotService('db.service', unit)).toMatch(/shared disk.*quorate help partitions/);
});
