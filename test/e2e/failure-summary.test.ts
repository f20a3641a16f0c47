// The last screen of a failing `npm test` has to be enough to begin with the repair.
//
// @module-tag slow

import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { copySource } from '../support/source-copy.ts';

const FILE = 'test/base/broken.test.ts';
const TESTS = `import fc from 'fast-check'; import { describe, expect, test } from 'vitest';
describe("a host's (own) list", () => {
  test('differs', () => expect({ state: 'alive' }).toEqual({ state: 'failed' }));
  test('differs not', () => {});
  test('hangs', { timeout: 10 }, () => new Promise(() => {}));
  test('has a property', () => fc.assert(fc.property(fc.constant(1), (n) => void expect(n).toBe(2))));
});
`;

test('the summary gives each failure with its place, its difference and its own command', () => {
  const cwd = copySource();
  writeFileSync(join(cwd, FILE), TESTS);
  const summaryOf = (command: string): string => {
    const { stdout } = spawnSync('sh', ['-c', command], { cwd, encoding: 'utf8' });
    return stdout.slice(stdout.indexOf('\nFAILED: '));
  };

  const summary = summaryOf(`npm test -- ${FILE}`);
  expect(summary).toContain(`FAILED: ${FILE}:3 > a host's (own) list > differs\n`);
  expect(summary).toMatch(/- +"state": "failed",\n +\+ +"state": "alive"/);
  expect(summary).toMatch(/:5 > a host's \(own\) list > hangs\n +Error: Test timed out/);
  expect(summary).toContain('AssertionError: expected 1 to be 2');
  expect(summary).toMatch(/^1 passed, 3 failed$/m);

  const [, command] = /to run it alone: (.+)/.exec(summary)!;
  expect(summaryOf(command!)).toMatch(/^0 passed, 1 failed$/m);
  expect(summaryOf('npm test -- test/typo.test.ts')).toContain(
    'there is no file test/typo.test.ts',
  );
});
