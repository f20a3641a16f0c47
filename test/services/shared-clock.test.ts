// Deadlines for the Perl helpers, in a container whose uptime is far below its host's.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { sharedClockMs } from '../../src/services/shared-clock.ts';
import { LeaseUnit } from '../../src/services/systemd/lease-unit.ts';
import { RUN_DIR } from '../../src/services/systemd/paths.ts';

vi.mock('../../src/services/systemd/paths.ts', async (original) => ({
  ...(await original<object>()),
  RUN_DIR: (await import('../support/temporary.ts')).scratchDirectory(),
}));

test("the lease unit's deadlines aren't late after Node has fallen back to the host's uptime", () => {
  const os = process.getBuiltinModule('node:os');
  const nowMs = sharedClockMs();
  vi.spyOn(os, 'uptime').mockReturnValue(os.uptime() + 86_400);
  onTestFinished(() => void vi.restoreAllMocks());
  const path = join(RUN_DIR, 'web', 'deadlines');
  mkdirSync(join(RUN_DIR, 'web'));
  writeFileSync(path, '');

  const context = { killInMs: () => 3000, takeoverInMs: () => 4000 };
  new LeaseUnit('web', context, true).extend();
  for (const deadlineMs of readFileSync(path, 'utf8').split(' ').map(Number)) {
    expect(deadlineMs).toBeGreaterThan(nowMs);
    expect(deadlineMs).toBeLessThan(nowMs + 60_000);
  }
});
