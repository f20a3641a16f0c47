// Checks every model at its small sizes, and shows that it needs each of its rules. The larger
// sizes are in ../soak/models.test.ts.
//
// @module-tag slow
// @module-tag rumur
// @module-tag gcc

import { describe, expect, test } from 'vitest';
import { search } from './rumur.ts';
import { SIZES } from './sizes.ts';
import { asArguments, coversOf, readModel, switchesOf, withConstants } from './source.ts';

for (const [file, { small, forSwitches }] of Object.entries(SIZES)) {
  const source = readModel(file);

  describe.concurrent(file, () => {
    test('every property holds, and every cover property is reached', async () => {
      const reached = new Set<string>();
      for (const size of small) {
        const result = await search(withConstants(source, size));
        expect(result.violation, `npm run model -- ${asArguments(file, size)}`).toBeNull();
        expect(result.isLivenessSkipped).toBe(false);
        for (const cover of result.reachedCovers) reached.add(cover);
      }
      expect(reached).toEqual(new Set(coversOf(source)));
    });

    test.each(switchesOf(source))('%s gives a counterexample', async (name) => {
      const constants = { ...(forSwitches?.[name] ?? small[0]), [name]: true };
      const { violation } = await search(withConstants(source, constants));
      expect(violation, `npm run model -- ${asArguments(file, constants)}`).not.toBeNull();
    });
  });
}
