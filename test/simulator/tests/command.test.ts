// The command line of `npm run sim`.
//
// @module-tag slow

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';

// Each test starts a process that bundles the core and plays a scene.
vi.setConfig({ testTimeout: 120_000 });

const root = join(import.meta.dirname, '../../..');

function sim(...args: string[]): {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
} {
  return spawnSync(process.execPath, ['scripts/run.mjs', 'test/simulator', ...args], {
    cwd: root,
    encoding: 'utf8',
  });
}

test('a scene reports its result', () => {
  const { status, stdout } = sim('--seed=12', '--nodes=4');
  expect(stdout).toMatch(/^sim --scene=chaos --seed=12 --nodes=4 \(Node /);
  expect(stdout).toMatch(/\nevery invariant held\n$/);
  expect(status).toBe(0);
});

test('a mutant is caught, and an unknown name gets suggestions', () => {
  const caught = sim('--mutate=half-is-enough');
  expect(caught.stdout).toMatch(
    /^half-is-enough caught by I4-I6-I8-leases-stand-on-acks, --scene=random-faults --seed=6/,
  );
  expect(caught.status).toBe(0);
  const wrong = sim('--scene=crash-on');
  expect(wrong.stderr).toMatch(/^--scene=crash-on: not one of .*crash-one/);
  expect(wrong.status).toBe(64);
});
