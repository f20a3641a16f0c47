// test/e2e/api-fuzz.test.ts checks that real agents behave as this document says.
//
// @module-tag slow

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Ajv2020 } from 'ajv/dist/2020.js';
import { describe, expect, test } from 'vitest';
import { generateOpenApi } from '../../../scripts/openapi/generate.ts';
import { closedSchemas } from '../../support/closed-schemas.ts';

const read = (file: string): string =>
  readFileSync(join(import.meta.dirname, '../../../src', file), 'utf8');
const { components, paths } = JSON.parse(read('api/openapi.json'));

function accepts(schemas: object, type: string, value: unknown): boolean {
  const ajv = new Ajv2020({ strict: false, validateFormats: false });
  return ajv.validate({ components: { schemas }, $ref: `#/components/schemas/${type}` }, value);
}

test('booleans are claims, and durations are in milliseconds', () => {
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

describe('what a later version may send', () => {
  const event = { id: 7, occurredAt: '2026-11-20T06:09:08.930Z', type: 'lost', count: 3 };
  const wait = { type: 'wait', client: 'c', remainingMs: 0, leaseMs: 3000, stopMs: 1000 };
  const line = { ...wait, node: 'n1', reason: 'why', cause: 'taken' };

  test.each([
    ['MemberStateJson', 'alive', 'new'],
    ['AgentStateJson', 'quorate', 'new'],
    ['LeaseMessageJson', line, { ...line, cause: 'new' }],
    ['EventsJson', { events: [event] }, { events: [{ ...event, type: 'new' }] }],
  ])('a new value in %s is valid for clients, but not for our own tests', (type, known, later) => {
    const closed = closedSchemas(components.schemas);
    expect(accepts(components.schemas, type, later)).toBe(true);
    expect(accepts(closed, type, known)).toBe(true);
    expect(accepts(closed, type, later)).toBe(false);
  });

  test('only the field that tells the members of a union apart has a closed enum', () => {
    const closed = new Set<string>();
    JSON.stringify(components.schemas, (name, schema) => {
      if (schema?.enum !== undefined) closed.add(name);
      return schema;
    });
    expect([...closed]).toEqual(['type']);
  });
});

test('the enums of requests are closed', () => {
  const { schema } = paths['/v1/locks/state'].post.requestBody.content['application/json'];
  expect(schema.properties.state.enum).toEqual(['started', 'stopped', 'removed']);
  expect(JSON.stringify(paths)).not.toContain('x-extensible-enum');
});

test('the routes marked as internal are those that changes.md makes no promise for', () => {
  const marked = Object.entries<object>(paths).flatMap(([path, operations]) =>
    Object.entries(operations)
      .filter(([, operation]) => operation['x-internal'])
      .map(([method]) => `${method.toUpperCase()} ${path}`),
  );
  const exceptions = /\*\*internal\*\*.+?\n\n/s.exec(read('manual/changes.md'))![0];
  expect(marked.sort()).toEqual(exceptions.match(/[A-Z]+ \/v1[^`]+/g)!.sort());
});

test('src/api/openapi.json is up to date (if not, run: npm run openapi)', async () => {
  await expect(generateOpenApi()).toMatchFileSnapshot('../../../src/api/openapi.json');
});
