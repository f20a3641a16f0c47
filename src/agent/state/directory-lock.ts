// Locks the state directory, so that only one agent uses it (R6). Node cannot lock files, so `flock(1)` locks a file descriptor that it
// inherits. The lock belongs to the open file, which stays with the agent, and the kernel releases it when the process ends. A stopped
// process (SIGSTOP) keeps it.

import { spawn } from 'node:child_process';
import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { describeErrno, errnoOf, OperationalError } from '../../base/errors.ts';

/** This file is never deleted. Otherwise a process that already had it open would lock a file that others cannot find. */
const LOCK_FILE = 'lock';

export interface StateLock {
  /** Why the directory could not be locked. Null if it is locked. */
  readonly warning: string | null;
  /** Call this last: another agent can use the directory immediately. */
  release(): void;
}

/** `dir` must exist. Throws `state-locked` if another agent uses it, and `state-unwritable` if the lock file cannot be opened. */
export async function acquireLock(dir: string): Promise<StateLock> {
  const path = join(dir, LOCK_FILE);
  let file: number;
  try {
    // NFS only locks files that are open for writing.
    file = openSync(path, 'a+', 0o600);
  } catch (thrown) {
    throw unusable(dir, describeErrno(thrown), WRITABLE, thrown);
  }
  let isOpen = true;
  const release = (): void => {
    if (isOpen) closeSync(file);
    isOpen = false;
  };
  try {
    const answer = await lockFile(file);
    if (answer.kind === 'held') throw locked(dir, path);
    if (answer.kind === 'failed') throw unusable(dir, answer.reason, WRITABLE);
    if (answer.kind === 'locked') {
      writeOwner(file);
      return { warning: null, release };
    }
    const missing = 'the program flock is not installed';
    if (process.platform === 'linux')
      throw unusable(dir, missing, 'Install the package util-linux (busybox contains it, too).');
    return {
      warning: `${missing}, so a second agent could use the state directory ${dir}`,
      release,
    };
  } catch (thrown) {
    release();
    throw thrown;
  }
}

type Answer =
  | { readonly kind: 'locked' | 'held' | 'missing' }
  | { readonly kind: 'failed'; readonly reason: string };

function lockFile(file: number): Promise<Answer> {
  return new Promise((resolve) => {
    const child = spawn('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'pipe', file] });
    let said = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      said += text;
    });
    child.once('error', (thrown) =>
      resolve(
        errnoOf(thrown) === 'ENOENT'
          ? { kind: 'missing' }
          : { kind: 'failed', reason: describeErrno(thrown) },
      ),
    );
    child.once('close', (code, signal) => {
      if (code === 0) resolve({ kind: 'locked' });
      // flock exits with 1 and no output if another process has the lock.
      else if (code === 1 && said === '') resolve({ kind: 'held' });
      else resolve({ kind: 'failed', reason: said.trim() || `flock ended with ${signal ?? code}` });
    });
  });
}

// The content is only used in error messages, so write errors are ignored.
function writeOwner(file: number): void {
  try {
    ftruncateSync(file);
    writeSync(file, `${process.pid}\n`);
  } catch {}
}

function locked(dir: string, path: string): OperationalError {
  const owner = /^[0-9]{1,10}\n$/.exec(readFileSync(path, 'latin1'))?.[0].trim();
  return new OperationalError(
    'state-locked',
    `the state directory ${dir} is in use by ${owner === undefined ? 'another process' : `the agent with process id ${owner}`}`,
    `Use that one, or stop it first (\`${owner === undefined ? `fuser -v ${path}` : `ps -fp ${owner}`}\` shows it). A second agent on this host needs another directory: --state-dir DIR.`,
  );
}

const WRITABLE =
  'Make it writable for this user on a file system that supports locks, or choose another one with --state-dir.';

function unusable(dir: string, reason: string, hint: string, cause?: unknown): OperationalError {
  return new OperationalError(
    'state-unwritable',
    `cannot lock the state directory ${dir}: ${reason}`,
    hint,
    { cause },
  );
}
