// Biome and the compiler check the guard's JavaScript. These tests check what they can't.

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { guardScript } from '../../src/run/deadline-guard.ts';
import { GUARD_SHELLS } from '../support/programs/shells.ts';
import { root } from '../support/root.ts';

const folder = join(root, 'src/run/guard');
const files = readdirSync(folder);

test.each(files)('`pkill -f quorate` would find nothing in %s, not even in a comment', (file) => {
  expect(readFileSync(join(folder, file), 'utf8')).not.toMatch(/quorate/i);
});

// The guard discards the shell's errors, so a mistake in a kill script would go unnoticed.
test.each(GUARD_SHELLS)('%s accepts the syntax of every shell script', (shell) => {
  for (const file of files.filter((name) => name.endsWith('.sh'))) {
    expect(
      () => execFileSync('/bin/sh', ['-c', `${shell} -n`], { input: guardScript(file) }),
      file,
    ).not.toThrow();
  }
});
