// The module that replaces pam_systemd in units must never replace it on the host.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { SessionGuard } from '../../../src/services/systemd/login-sessions.ts';
import { fakePrograms } from '../../support/fakes/fake-programs.ts';
import { scratchDirectory } from '../../support/temporary.ts';

test('a unit without mounts of its own does not change the logins of its host', {
  tags: 'pam-systemd',
}, async () => {
  const directory = scratchDirectory();
  fakePrograms({ systemctl: `echo MainPID=${process.pid}`, perl: `touch ${directory}/mounted` });
  await new SessionGuard().poll(() => ['web.service']);
  expect(existsSync(join(directory, 'mounted'))).toBe(false);
});

test("the remount's source is not on its command line, where `ps` would show it", {
  tags: ['pam-systemd', 'mounts'],
}, async () => {
  const args = join(scratchDirectory(), 'args');
  const unit = spawn('unshare', ['--mount', 'sh', '-c', 'echo ready && exec sleep 600']);
  onTestFinished(() => void unit.kill());
  await once(unit.stdout, 'data');
  fakePrograms({ systemctl: `echo MainPID=${unit.pid}`, perl: `echo "$@" >${args}` });
  await new SessionGuard().poll(() => ['web.service']);
  expect(readFileSync(args, 'utf8')).toMatch(/^.*pam_systemd\.so\n$/);
});

// A service's user could once become root by putting a script in place of `mount`.
test.each([
  { owner: 'root', options: '--mount', mountCount: 1 },
  { owner: 'a user', options: '--mount --map-root-user', mountCount: 0 },
])(
  'the supervisor starts no program in a mount namespace of $owner',
  { tags: ['pam-systemd', 'mounts', 'user-namespaces'] },
  async ({ options, mountCount }) => {
    const directory = scratchDirectory();
    writeFileSync(join(directory, 'script'), `#!/bin/sh\ntouch ${directory}/started`, {
      mode: 0o755,
    });
    const command = `mount --bind ${directory}/script "$(command -v mount)" && echo ready && exec sleep 600`;
    const unit = spawn('unshare', [...options.split(' '), 'sh', '-c', command]);

    onTestFinished(() => {
      unit.kill();
    });
    await once(unit.stdout, 'data');
    fakePrograms({ systemctl: `echo MainPID=${unit.pid}` });

    // Each supervisor checks once.
    for (let i = 0; i < 2; i++) await new SessionGuard().poll(() => ['web.service']);
    expect(existsSync(join(directory, 'started'))).toBe(false);
    expect(
      readFileSync(`/proc/${unit.pid}/mountinfo`, 'utf8').match(/pam_systemd/g) ?? [],
    ).toHaveLength(mountCount);
  },
);
