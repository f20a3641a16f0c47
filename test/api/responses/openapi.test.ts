// test/e2e/api-fuzz.test.ts checks that real agents behave as this document says.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { generateOpenApi } from '../../../scripts/openapi/generate.ts';

test('booleans are claims, and durations are in milliseconds', () => {
  const { components } = JSON.parse(
    readFileSync(join(import.meta.dirname, '../../../src/api/openapi.json'), 'utf8'),
  );
  const wrong: string[] = [];

  JSON.stringify(components.schemas, (name, schema) => {
    const types = [schema?.type].flat();
    const isClaim =
      /^(is|has|may|can)[A-Z]/.test(name) && name !== 'canLose' && name !== 'canRunOn';
    const isField = typeof schema?.type === 'string' || Array.isArray(schema?.type);
    if (isField && types.includes('boolean') !== isClaim) wrong.push(name);
    if (isField && /At$/.test(name) && !types.includes('string')) wrong.push(name);
    if (isField && /^(time|since|until)$|(Seconds|S)$/.test(name)) wrong.push(name);
    return schema;
  });
  expect(wrong).toEqual([]);
});

test('src/api/openapi.json is up to date (if not, run: npm run openapi)', async () => {
  await expect(generateOpenApi()).toMatchFileSnapshot('../../../src/api/openapi.json');
});
