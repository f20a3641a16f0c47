import { expect, test } from 'vitest';
import { IndexRotation } from '../../../src/base/pure/index-rotation.ts';
import { Random } from '../../../src/base/pure/random.ts';
import { Rotation } from '../../../src/base/pure/rotation.ts';

const BOUND = 6;

test('a rotation of indexes behaves like any other', () => {
  const random = new Random(1);
  const compact = new IndexRotation(BOUND);
  const plain = new Rotation<number>();

  for (let i = 0; i < 2000; i++) {
    const number = random.below(BOUND);
    expect(compact.has(number)).toBe(plain.has(number));
    if (random.chance(0.3)) {
      expect(compact.next(number)).toEqual(plain.next(number));
    } else if (random.chance(0.5)) {
      expect(compact.delete(number)).toBe(plain.delete(number));
    } else {
      compact.add(number);
      plain.add(number);
    }
    expect([...compact]).toEqual([...plain]);
    expect(compact.size).toBe(plain.size);
  }
});

test('a loop may delete the index that it has come to', () => {
  const rotation = new IndexRotation(BOUND);
  for (const index of [3, 0, 5]) rotation.add(index);

  for (const index of rotation) rotation.delete(index);

  expect(rotation.size).toBe(0);
});
