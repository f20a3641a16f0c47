// Checks that every mutant still matches the code that it edits. To check that every mutant is
// caught, run `npm run sim -- --suite=mutants`.

import { expect, test } from 'vitest';
import { applyEdits, readEditableSources } from '../apply-edits.ts';
import { MUTANTS } from '../mutants.ts';

const sources = readEditableSources();

test.each(MUTANTS.map((mutant) => [mutant.name, mutant.defect, mutant] as const))(
  '%s applies: %s',
  (_name, _defect, mutant) => {
    expect(() => applyEdits(mutant, sources)).not.toThrow();
  },
);
