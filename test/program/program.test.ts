// Looking up a program in PATH. run/run-command.test.ts covers the messages.

import { mkdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findProgram } from '../../src/cli/find-program.ts';
import { scratchDirectory } from '../support/temporary.ts';

test('entries of PATH that are files, missing, or not readable are skipped', () => {
  const closed = join(scratchDirectory(), 'closed');
  mkdirSync(closed, { mode: 0o000 });
  onTestFinished(() => rmdirSync(closed));
  // Root can read every directory.
  if (process.getuid?.() === 0) {
    process.seteuid?.(65_534);
    onTestFinished(() => process.seteuid?.(0));
  }
  const path = `/etc/passwd:/nowhere:${closed}:/bin`;

  expect(findProgram('sh', path)).toEqual({ kind: 'found', path: '/bin/sh' });
  expect(findProgram('other', path)).toMatchObject({
    kind: 'not-found',
    reason: 'command not found',
  });
  expect(findProgram(`${closed}/x`, '')).toMatchObject({
    kind: 'not-executable',
    reason: `${closed}/x is not executable`,
  });
});
