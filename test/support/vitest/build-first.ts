// Rebuilds dist/ if it is stale. Vitest runs this before the tests that start the built program.

import { execFileSync } from 'node:child_process';
import type { TestProject } from 'vitest/node';
import { root } from '../root.ts';

export default function setup(project: TestProject): void {
  buildIfStale();
  project.onTestsRerun(buildIfStale);
}

function buildIfStale(): void {
  const script = "import { setUp } from './scripts/setup.mjs'; setUp();";
  execFileSync(process.execPath, ['--input-type=module', '--eval', script], {
    cwd: root,
    stdio: 'inherit',
  });
}
