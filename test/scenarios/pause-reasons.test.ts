// A fence names its true cause: a pause of this agent, or the silence of the voters.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { atRest } from '../simulator/script/setups.ts';

test.each([
  ['frozen', 'pause', 'resume'],
  ['suspended', 'suspend', 'wake'],
] as const)('an agent that was %s says so, and for how long', (_, begin, end) => {
  const { cluster, leader } = atRest(3);
  leader.host[begin]();
  cluster.pass(4000);
  leader.host[end]();
  cluster.pass(2000);
  expect(leader.node.fence?.message).toMatch(/^this agent was paused for at least (3\.\d|4\.0) s$/);
});

test.each([
  ['that it had survived', ['pause', 1950, 'resume', 100, 'cut']],
  ['that was short', ['cut', 1900, 'pause', 1200, 'resume']],
  ['that began when its lease was nearly over', ['cut', 1900, 'pause', 4000, 'resume']],
] as const)('an agent that is cut off does not blame a pause %s', (_, story) => {
  const { cluster, leader } = atRest(3);
  for (const step of story) {
    if (typeof step === 'number') cluster.pass(step);
    else if (step === 'cut') cluster.isolate(leader);
    else leader[step]();
  }
  cluster.pass(4000);
  expect(leader.node.fence?.message).toContain('the voters did not acknowledge');
});
