// Chooses the commit whose agents play the old version in the upgrade tests (R10).

import { spawnSync } from 'node:child_process';
import { root } from './root.ts';

/** The commit that stands in for the last release until there is a tag. */
const PINNED_COMMIT = '96b7992e3ad607e51958b187d02642e59e1ca978';

/** The revision in UPGRADE_FROM, or else the last release before the current commit. */
export const OLDER_REVISION = process.env.UPGRADE_FROM || lastRelease() || PINNED_COMMIT;

/** Whether we have the history to build an older commit. A shallow clone or a tarball doesn't. */
export function hasHistory(): boolean {
  // A mistake in UPGRADE_FROM should fail the tests rather than skip them.
  if (process.env.UPGRADE_FROM) return true;
  return git('rev-parse', '--verify', '--quiet', `${OLDER_REVISION}^{commit}`) !== '';
}

function lastRelease(): string {
  return git('tag', '--list', 'v*', '--merged', 'HEAD~1', '--sort=-creatordate').split('\n')[0]!;
}

/** Returns what git prints, or '' if it fails or isn't installed. */
function git(...args: string[]): string {
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? stdout : '';
}
