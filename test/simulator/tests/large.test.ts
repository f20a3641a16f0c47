// Effects that only appear in clusters with more than a few dozen members.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { run } from '../run.ts';

test('a cluster that grows to 80 members causes no false suspicion', () => {
  expect(run({ seed: 1, scene: 'steady', nodes: 80, untilMs: 40_000 }).violation).toBeNull();
});
