// Lets tests run the deadline guard with different shells. The guard (src/run/deadline-guard.ts) is
// a shell process that kills the work under a lock when a deadline passes.

import { spawnSync } from 'node:child_process';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDir } from '../temporary.ts';

/**
 * The installed shells to test with. Dash can't wait for a fraction of a second, so the guard uses
 * a Node process instead. We include Dash to test that fallback.
 */
export const GUARD_SHELLS = ['bash', 'busybox sh', 'dash'].filter(
  (shell) => spawnSync('/bin/sh', ['-c', `${shell} -c :`]).status === 0,
);

/** Returns a PATH on which the command `bash` runs `shell`. */
export function pathWithShell(shell: string): string {
  const { PATH = '' } = process.env;
  if (shell === 'bash') return PATH;
  const dir = temporaryDir();
  // Make the directory world-readable, or a test that runs as another user would silently get the
  // real bash.
  chmodSync(dir, 0o755);
  writeFileSync(join(dir, 'bash'), `#!/bin/sh\nexec ${shell} "$@"\n`, { mode: 0o755 });
  return `${dir}:${PATH}`;
}
