// Checks the protocol's models at the sizes that take too long for .ci/run (../model/README.md).
//
// @module-tag rumur
// @module-tag gcc

import { expect, test } from 'vitest';
import { search } from '../model/rumur.ts';
import { SIZES } from '../model/sizes.ts';
import { asArguments, readModel, withConstants } from '../model/source.ts';

for (const [file, { large, forSwitches = {} }] of Object.entries(SIZES)) {
  for (const size of large) {
    // A search ends when it runs out of states. A timeout would only measure the machine's load.
    test(`every property holds in ${asArguments(file, size)}`, { timeout: 0 }, async () => {
      const { violation, isLivenessSkipped } = await search(withConstants(readModel(file), size));
      expect(violation).toBeNull();
      expect(isLivenessSkipped).toBe(false);
    });
  }

  // Otherwise the switch's counterexample could have another cause.
  for (const [name, size] of Object.entries(forSwitches)) {
    test(`the size for ${name} in ${file} is safe without it`, { timeout: 0 }, async () => {
      const { violation } = await search(withConstants(readModel(file), size));
      expect(violation).toBeNull();
    });
  }
}
