import { expect, test } from 'vitest';
import { coalesce } from '../../src/base/coalesce.ts';

test('many requests lead to one run, and a request during that run leads to another', () => {
  const deferred: (() => void)[] = [];
  let runCount = 0;
  const request = coalesce(
    () => {
      if (++runCount === 1) request();
    },
    (callback) => deferred.push(callback),
  );

  request();
  request();
  expect(runCount).toBe(0);
  for (const callback of deferred) callback();
  expect(runCount).toBe(2);
});
