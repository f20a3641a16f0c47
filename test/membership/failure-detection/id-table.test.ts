import { expect, test } from 'vitest';
import { Random } from '../../../src/base/pure/random.ts';
import { IdTable } from '../../../src/membership/failure-detection/id-table.ts';

test.each([0, 10, 5000])('a table made for %i ids numbers them as they first came', (size) => {
  const random = new Random(1);
  const table = new IdTable(size);
  const indexes = new Map<number, number>();

  for (let i = 0; i < 5000; i++) {
    const id = random.below(2048) * 2 ** 20;
    expect(table.has(id)).toBe(indexes.has(id));
    expect(table.indexOf(id)).toBe(indexes.get(id));
    if (!indexes.has(id)) indexes.set(id, indexes.size);
    expect(table.add(id)).toBe(indexes.get(id));
  }

  expect(Array.from({ length: table.size }, (_, i) => table.at(i))).toEqual([...indexes.keys()]);
});
