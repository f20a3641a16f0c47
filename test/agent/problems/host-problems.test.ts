// Problems that an agent detects on its own host.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  hostProblems,
  hostResetProblems,
  watchUpgrades,
} from '../../../src/agent/problems/host-problems.ts';
import { scratchDirectory, temporaryDir } from '../../support/temporary.ts';

test('after a reset by `or-reboot`, an agent shows the reason until its next start', () => {
  const path = join(temporaryDir(), 'reset');
  expect(hostResetProblems('boot-1', 'boot-2', path)).toEqual([]);
  writeFileSync(path, 'boot-1\n2026-12-22 03:12:40 +0100\nprocesses of db survived SIGKILL\n');
  expect(hostResetProblems('boot-1', 'boot-2', path)).toMatchObject([
    {
      code: 'host-reset',
      message:
        'quorate reset this host at 2026-12-22 03:12:40 +0100: processes of db survived SIGKILL',
    },
  ]);
  expect(hostResetProblems('boot-2', 'boot-2', path)).toEqual([]);
  expect(hostResetProblems('boot-2', 'boot-3', path)).toEqual([]);
});

test('a full disk, refused settings and an unused profile are problems', () => {
  const profile = { configured: 'lan', used: 'wan' } as const;
  expect(
    hostProblems({
      disk: { directory: '/var/lib/quorate', trouble: null },
      hasReloadFailed: false,
      profile,
    }),
  ).toEqual([]);

  const problems = hostProblems({
    disk: { directory: '/var/lib/quorate', trouble: 'full' },
    hasReloadFailed: true,
    profile: { configured: 'wan', used: 'lan' },
  });
  expect(problems.map(({ code, hint }) => `${code}: ${hint}`)).toEqual([
    'disk-full: free some space: df -h /var/lib/quorate',
    expect.stringMatching(/^settings-refused: .*quorate config check/),
    expect.stringMatching(/^profile-differs: .*quorate profile wan.*--profile lan/),
  ]);
});

test('a disk that refuses writes is a problem', () => {
  const problems = hostProblems({
    disk: { directory: '/var/lib/quorate', trouble: 'unwritable' },
    hasReloadFailed: false,
    profile: { configured: 'lan', used: 'lan' },
  });
  expect(problems).toMatchObject([
    {
      code: 'disk-unresponsive',
      message: expect.stringContaining('is read-only or refuses writes'),
    },
  ]);
});

test('an upgrade is a problem until the agent has been restarted', () => {
  const path = join(scratchDirectory(), 'upgraded');
  const ofOldAgent = watchUpgrades(path);
  expect(ofOldAgent()).toEqual([]);
  writeFileSync(path, '');
  expect(ofOldAgent()).toMatchObject([{ code: 'upgrade-pending' }]);
  expect(watchUpgrades(path)()).toEqual([]);
});
