// test/e2e/api-fuzz.test.ts checks that real agents behave as this document says.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { generateOpenApi } from '../../scripts/openapi/generate.ts';

test('src/api/openapi.json is up to date (if not, run: npm run openapi)', async () => {
  await expect(generateOpenApi()).toMatchFileSnapshot('../../src/api/openapi.json');
});
