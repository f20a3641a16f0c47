// Locks the state directory (R6 in quorum/RULES.md). Two agents that shared a directory would vote
// under the same id and overwrite each other's Paxos promises.
//
// Node can't lock files, so we pass a file descriptor to a `flock(1)` child process. The lock
// belongs to the open file, so it outlives the child and lasts until we close the file or exit.
// Unlike a PID file, the lock can't go stale, and a paused process still holds it.

import { spawn } from 'node:child_process';
import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { describeErrno, errnoOf, OperationalError } from '../../base/errors.ts';

/**
 * The file that we lock. Never delete it. If agent A had the file open when it was deleted, A could
 * still lock it. Agent B would create and lock a new file, and both agents would use the directory.
 */
const LOCK_FILE = 'lock';

export interface StateLock {
  /** Why the directory could not be locked. Null if it is locked. */
  readonly warning: string | null;
  /**
   * Unlocks the directory. Call this after the last write, because another agent can take over at
   * once.
   */
  release(): void;
}

/**
 * Locks the existing directory `dir`. Throws `state-locked` if another agent is using it, and
 * `state-unwritable` if locking fails for another reason. On systems other than Linux, a missing
 * `flock` program only results in a warning.
 */
export async function acquireLock(dir: string): Promise<StateLock> {
  const path = join(dir, LOCK_FILE);
  let file: number;
  try {
    // NFS only locks files that are open for writing.
    file = openSync(path, 'a+', 0o600);
  } catch (thrown) {
    throw lockFailedError(dir, describeErrno(thrown), WRITABLE_HINT, thrown);
  }
  let isOpen = true;
  const release = (): void => {
    if (isOpen) closeSync(file);
    isOpen = false;
  };
  try {
    const result = await runFlock(file);
    if (result.kind === 'held') throw alreadyLockedError(dir, path);
    if (result.kind === 'failed') throw lockFailedError(dir, result.reason, WRITABLE_HINT);
    if (result.kind === 'locked') {
      writeOwnerPid(file);
      return { warning: null, release };
    }
    const reason = 'the program flock is not installed';
    if (process.platform === 'linux') {
      throw lockFailedError(
        dir,
        reason,
        'Install the package util-linux (busybox contains it, too).',
      );
    }
    return {
      warning: `${reason}, so a second agent could use the state directory ${dir}`,
      release,
    };
  } catch (thrown) {
    release();
    throw thrown;
  }
}

/**
 * The outcome of running `flock`. `locked` means that we have the lock, `held` that another process
 * has it, and `missing` that `flock` isn't installed.
 */
type FlockResult =
  | { readonly kind: 'locked' | 'held' | 'missing' }
  | { readonly kind: 'failed'; readonly reason: string };

/**
 * Runs `flock` on an open file, which the child sees as descriptor 3. Doesn't wait for the lock.
 */
function runFlock(file: number): Promise<FlockResult> {
  return new Promise((resolve) => {
    const child = spawn('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'pipe', file] });
    let stderr = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      stderr += text;
    });
    child.once('error', (thrown) =>
      resolve(
        errnoOf(thrown) === 'ENOENT'
          ? { kind: 'missing' }
          : { kind: 'failed', reason: describeErrno(thrown) },
      ),
    );
    child.once('close', (code, signal) => {
      // flock exits silently with 1 if another process has the lock.
      const isHeld = code === 1 && stderr === '';
      const reason = stderr.trim() || `flock ended with ${signal ?? code}`;
      if (code === 0) resolve({ kind: 'locked' });
      else resolve(isHeld ? { kind: 'held' } : { kind: 'failed', reason });
    });
  });
}

// Writes our process id into the lock file. The id is only used in the error message of a second
// agent, so we ignore a failed write.
function writeOwnerPid(file: number): void {
  try {
    ftruncateSync(file);
    writeSync(file, `${process.pid}\n`);
  } catch {}
}

function alreadyLockedError(dir: string, path: string): OperationalError {
  const ownerPid = /^[0-9]{1,10}\n$/.exec(readFileSync(path, 'latin1'))?.[0].trim();
  const holder =
    ownerPid === undefined ? 'another process' : `the agent with process id ${ownerPid}`;
  const command = ownerPid === undefined ? `fuser -v ${path}` : `ps -fp ${ownerPid}`;
  return new OperationalError(
    'state-locked',
    `the state directory ${dir} is in use by ${holder}`,
    `Use that one, or stop it first (\`${command}\` shows it). A second agent on this host needs another directory: --state-dir DIR.`,
  );
}

const WRITABLE_HINT =
  'Make it writable for this user on a file system that supports locks, or choose another one with --state-dir.';

function lockFailedError(
  dir: string,
  reason: string,
  hint: string,
  cause?: unknown,
): OperationalError {
  return new OperationalError(
    'state-unwritable',
    `cannot lock the state directory ${dir}: ${reason}`,
    hint,
    { cause },
  );
}
