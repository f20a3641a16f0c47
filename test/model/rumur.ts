// Runs the model checker. Rumur translates a model into a C program, which we compile and run. That
// program visits every reachable state, and stops at the first one that violates a property.

import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { root } from '../support/root.ts';

export interface Search {
  /** The line that names the violated property, or null if every state satisfies all of them. */
  readonly violation: string | null;
  /** The `cover` properties that some state satisfies. */
  readonly reachedCovers: readonly string[];
  /** Whether the model has a `liveness` property that the checker didn't look at. */
  readonly isLivenessSkipped: boolean;
  /** All that the checker printed, including the steps of any counterexample. */
  readonly output: string;
}

const run = promisify(execFile);

/**
 * With one thread, the search is breadth-first, so it finds a shortest counterexample. Our models
 * are bounded, so they have states with no way forward, and we don't treat those as deadlocks.
 */
const RUMUR_FLAGS = ['--quiet', '--threads=1', '--colour=off', '--deadlock-detection=off'];
const C_FLAGS = ['-std=c11', '-O2', '-DNDEBUG', ...(process.arch === 'x64' ? ['-mcx16'] : [])];
const BUILD_FOLDER = join(root, '.cache', 'model');
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

const VIOLATION = /^\t(invariant ".*" failed|liveness property ".*" violated|Assertion failed.*)/m;

/**
 * Explores a model. Throws if the search neither finishes nor violates a property, as when a
 * variable leaves its range or is read while it is undefined. That is a mistake in the model.
 */
export async function search(source: string): Promise<Search> {
  const output = await compileAndRun(source);
  const violation = VIOLATION.exec(output)?.[1] ?? null;
  const hasEnded = output.includes('State Space Explored');
  const hasOtherError = violation === null && output.includes('error trace');
  if (!hasEnded || hasOtherError) {
    throw new Error(`the search ended without a verdict:\n${output}`);
  }
  // Rumur counts a missed cover property as an error, and then doesn't check liveness.
  const isLivenessSkipped = /^liveness /m.test(source) && output.includes('" not hit');
  const reachedCovers = [...output.matchAll(/^\tcover "(.*)" hit /gm)].map(([, name]) => name!);
  return { violation, reachedCovers, isLivenessSkipped, output };
}

async function compileAndRun(source: string): Promise<string> {
  mkdirSync(BUILD_FOLDER, { recursive: true });
  const cwd = mkdtempSync(join(BUILD_FOLDER, 'search-'));
  try {
    writeFileSync(join(cwd, 'model.m'), source);
    await run('rumur', [...RUMUR_FLAGS, '--output=model.c', 'model.m'], { cwd });
    await run('gcc', [...C_FLAGS, '-o', 'checker', 'model.c', '-lpthread', '-latomic'], { cwd });
    // The checker also exits with an error if it has merely missed a cover property, so we go by
    // its output.
    const { stdout, stderr } = await run('./checker', { cwd, maxBuffer: OUTPUT_BYTES_MAX }).catch(
      (error: { stdout: string; stderr: string }) => error,
    );
    return `${stdout}${stderr}`;
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
