// The kernel keeps a late `ip` from adding an address, even if nothing else gets to run.

import { spawnSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import {
  perlWithDeadline,
  SUPPORTS_DEADLINES,
} from '../../../src/services/address/kernel-deadline.ts';
import { sharedClockMs } from '../../../src/services/shared-clock.ts';

/** `spawnSync` blocks this process, just as starvation would. */
function run(seconds: number, script: string) {
  const { args, env } = perlWithDeadline(sharedClockMs() / 1000 + seconds, ['sh', '-c', script]);
  return spawnSync('perl', args, { env, encoding: 'utf8' });
}

const isSupported =
  process.platform === 'linux' && SUPPORTS_DEADLINES && spawnSync('perl', ['-e', '']).status === 0;

describe.runIf(isSupported)('a program with a deadline (needs Linux and Perl)', () => {
  test('runs if there is time', async () => {
    await expect.poll(() => run(60, 'echo added').stdout, { timeout: 15_000 }).toBe('added\n');
  });

  test('is not started after its deadline', () => {
    expect(run(-1, 'echo added')).toMatchObject({ stdout: '', stderr: 'this host is too busy\n' });
  });

  test('is ended at its deadline, without help from its parent', async () => {
    await expect.poll(() => run(1, 'exec sleep 20').signal, { timeout: 15_000 }).toBe('SIGALRM');
  });
});
