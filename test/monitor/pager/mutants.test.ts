// Running the mutants takes minutes, so `npm test` only notices when one no longer applies.

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { MUTANTS, pathOf } from './mutants.ts';

test.each(Object.entries(MUTANTS))('"%s" quotes one place in the source', (_, edit) => {
  expect(readFileSync(pathOf(edit), 'utf8').split(edit[1])).toHaveLength(2);
});
