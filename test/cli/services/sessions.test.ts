// The module that replaces pam_systemd in units must never replace it on the host.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SessionGuard, withoutSessions } from '../../../src/cli/supervise/login-sessions.ts';
import { scratchDirectory } from '../../support/temporary.ts';

const hasModule = withoutSessions() !== '';
if (!hasModule) console.warn('skipped, because pam_systemd is not installed');

test.runIf(hasModule)('a unit without mounts of its own does not change the logins of its host', async () => {
  const directory = scratchDirectory();
  writeFileSync(join(directory, 'systemctl'), `#!/bin/sh\necho MainPID=${process.pid}`, { mode: 0o755 });
  writeFileSync(join(directory, 'nsenter'), `#!/bin/sh\ntouch ${directory}/mounted`, { mode: 0o755 });
  vi.stubEnv('PATH', `${directory}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  await new SessionGuard().look(() => ['web.service']);
  expect(existsSync(join(directory, 'mounted'))).toBe(false);
});
