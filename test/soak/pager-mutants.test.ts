// Runs the tests of the alerts against each of their mutants.

import { execFile } from 'node:child_process';
import { expect, test } from 'vitest';
import { MUTANTS } from '../monitor/pager/mutants.ts';

const VITEST = ['vitest', 'run', '--project=unit', '--maxWorkers=1', '--bail=1', '--reporter=json'];
const TESTS = ['test/monitor/hooks', 'test/monitor/pager'];

/** A mutant that doesn't compile fails no test, and so it doesn't pass for caught. */
async function resultsWith(mutant: string) {
  const env = { ...process.env, PAGER_MUTANT: mutant, PAGER_RUNS: '30' };
  const json = await new Promise<string>((resolve) =>
    execFile('npx', [...VITEST, ...TESTS], { env }, (_, stdout) => resolve(stdout)),
  );
  return JSON.parse(json) as { success: boolean; numFailedTests: number };
}

test('the tests pass without a mutant', async () => {
  expect((await resultsWith('')).success).toBe(true);
});

test.each(Object.keys(MUTANTS))('the tests catch "%s"', async (name) => {
  expect((await resultsWith(name)).numFailedTests).toBeGreaterThan(0);
});
