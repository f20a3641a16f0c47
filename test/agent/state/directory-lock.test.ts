// Tests the state directory's lock with real processes that are killed, paused and raced.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { acquireLock } from '../../../src/agent/state/directory-lock.ts';
import { bundleChild, startChild, waitForExit } from '../../support/programs/child.ts';
import { refusal } from '../../support/refusal.ts';
import { temporaryDir } from '../../support/temporary.ts';

async function starters(count: number): Promise<ChildProcess[]> {
  const file = await bundleChild('lock-directory', temporaryDir());
  const children = Array.from({ length: count }, () =>
    startChild(file, [], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] }),
  );
  await Promise.all(children.map((child) => once(child, 'message')));
  return children;
}

async function acquireIn(child: ChildProcess, dir: string): Promise<string> {
  child.send(dir);
  const [outcome] = await once(child, 'message');
  return outcome;
}

function withoutPrograms(platform: NodeJS.Platform): void {
  const before = { path: process.env.PATH, platform: process.platform };
  onTestFinished(() => {
    process.env.PATH = before.path;
    Object.defineProperty(process, 'platform', { value: before.platform });
  });
  process.env.PATH = temporaryDir();
  Object.defineProperty(process, 'platform', { value: platform });
}

describe('the lock of a state directory', () => {
  test('is kept by a stopped process, and released when it is killed', async () => {
    const dir = temporaryDir();
    const [child] = (await starters(1)) as [ChildProcess];
    expect(await acquireIn(child, dir)).toBe('won');
    child.kill('SIGSTOP');
    await expect(acquireLock(dir)).rejects.toThrow(
      `is in use by the agent with process id ${child.pid}`,
    );
    child.kill('SIGKILL');
    await waitForExit(child);
    (await acquireLock(dir)).release();
  });

  test('goes to exactly one of several concurrent processes', { timeout: 60_000 }, async () => {
    const children = await starters(4);
    for (let round = 0; round < 10; round++) {
      const dir = temporaryDir();
      const outcomes = await Promise.all(children.map((child) => acquireIn(child, dir)));
      expect(outcomes.sort()).toEqual(['state-locked', 'state-locked', 'state-locked', 'won']);
    }
  });

  test('requires flock on Linux', async () => {
    const dir = temporaryDir();
    withoutPrograms('linux');
    await expect(acquireLock(dir)).rejects.toThrow(
      `cannot lock the state directory ${dir}: the program flock is not installed`,
    );
    await expect(acquireLock(dir)).rejects.toThrow(refusal('state-unwritable', 'util-linux'));
    withoutPrograms('darwin');
    const lock = await acquireLock(dir);
    expect(lock.warning).toContain('a second agent could use');
    lock.release();
  });

  test('is an error with a reason if the file cannot be created', async () => {
    const dir = temporaryDir();
    mkdirSync(join(dir, 'lock'));
    await expect(acquireLock(dir)).rejects.toThrow(
      `cannot lock the state directory ${dir}: it is a directory (EISDIR)`,
    );
  });
});
