// Temporary directories that are removed when the test, or the test file, ends.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

/** Creates a directory that is removed when the current test ends. */
export function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-test-'));
  // Retry, because a process that was just killed may still be writing.
  onTestFinished(() =>
    rmSync(dir, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 }),
  );
  return dir;
}

const scratchDirectories: string[] = [];

/**
 * Creates a directory that is removed when the test file ends. Unlike `temporaryDir`, this can be
 * called outside a test.
 */
export function scratchDirectory(parent = tmpdir()): string {
  const dir = mkdtempSync(join(parent, 'quorate-cli-'));
  scratchDirectories.push(dir);
  return dir;
}

/** Removes all scratch directories. vitest/remove-scratch.ts calls this after each test file. */
export function removeScratch(): void {
  for (const dir of scratchDirectories.splice(0)) {
    rmSync(dir, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
  }
}
