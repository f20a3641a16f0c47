// The installed shells to try the guard with (run/deadline-guard.ts). Dash makes it use Node.

import { spawnSync } from 'node:child_process';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDir } from '../temporary.ts';

export const GUARD_SHELLS = ['bash', 'busybox sh', 'dash'].filter(
  (shell) => spawnSync('/bin/sh', ['-c', `${shell} -c :`]).status === 0,
);

/** Returns a PATH on which `bash` is this shell. */
export function pathWith(shell: string): string {
  const { PATH = '' } = process.env;
  if (shell === 'bash') return PATH;
  const dir = temporaryDir();
  // Otherwise a test that runs as another user would silently get the real bash.
  chmodSync(dir, 0o755);
  writeFileSync(join(dir, 'bash'), `#!/bin/sh\nexec ${shell} "$@"\n`, { mode: 0o755 });
  return `${dir}:${PATH}`;
}
