// Which of two clusters continues when they meet (R11)?

import { expect, test } from 'vitest';
import { type ClusterId, newClusterId, nextGeneration } from '../../../src/base/pure/ids.ts';
import { type ClusterSummary, ESTABLISHED_AGE_MS } from '../../../src/quorum/index.ts';
import {
  type MeetingFacts,
  type MeetingVerdict,
  whichContinues,
} from '../../../src/quorum/joining/which-continues.ts';

const FIRST = newClusterId(1000, 'aaaaaaa');
const SECOND = newClusterId(2000, 'bbbbbbb');
const RECOVERED = nextGeneration(FIRST, 5000);

function running(clusterId: ClusterId, change: Partial<ClusterSummary> = {}): ClusterSummary {
  return {
    clusterId,
    hasFormed: true,
    ageMs: ESTABLISHED_AGE_MS - 1,
    hasBaseLease: true,
    mayRun: true,
    silentMs: 0,
    ...change,
  };
}

function established(clusterId: ClusterId): ClusterSummary {
  return running(clusterId, { ageMs: ESTABLISHED_AGE_MS });
}

function minority(clusterId: ClusterId): ClusterSummary {
  return running(clusterId, { hasBaseLease: false });
}

function forming(clusterId: ClusterId): ClusterSummary {
  return running(clusterId, { hasFormed: false, hasBaseLease: false, mayRun: false });
}

test.each<[string, ClusterSummary, ClusterSummary, Partial<MeetingFacts>, MeetingVerdict]>([
  [
    'a young cluster joins an established one, whatever their ids say',
    running(FIRST),
    established(SECOND),
    {},
    'theirs',
  ],
  ['the established one continues', established(SECOND), running(FIRST), {}, 'ours'],
  [
    'a young cluster joins one that was created earlier',
    running(SECOND),
    running(FIRST),
    {},
    'theirs',
  ],
  [
    'an established one stands down instead',
    established(SECOND),
    established(FIRST),
    {},
    'stand-down',
  ],
  ['but it joins its own successor', established(FIRST), established(RECOVERED), {}, 'theirs'],
  [
    'nobody stands down for a minority',
    established(SECOND),
    { ...established(FIRST), hasBaseLease: false },
    {},
    'neither-yet',
  ],
  ['nobody joins a minority', running(SECOND), minority(FIRST), {}, 'neither-yet'],
  [
    'a later generation continues, even against a majority',
    running(FIRST),
    running(RECOVERED),
    {},
    'theirs',
  ],
  ['an earlier generation does not', running(RECOVERED), running(FIRST), {}, 'ours'],
  [
    'a recovered copy of a living member does not take over',
    running(FIRST),
    running(RECOVERED),
    { mayBeCopy: true },
    'neither-yet',
  ],
  [
    'a cluster that never ran joins any that has formed',
    forming(FIRST),
    minority(SECOND),
    {},
    'theirs',
  ],
  [
    'unless it may have decided something',
    forming(FIRST),
    minority(SECOND),
    { hasPromised: true },
    'ours',
  ],
  [
    'even then, it joins one with a majority',
    forming(FIRST),
    running(SECOND),
    { hasPromised: true },
    'theirs',
  ],
  [
    'of two that are forming, the lower id continues',
    forming(SECOND),
    forming(FIRST),
    {},
    'theirs',
  ],
  ['and the higher one does not', forming(FIRST), forming(SECOND), {}, 'ours'],
  [
    'a founder that has promised waits',
    forming(SECOND),
    forming(FIRST),
    { hasPromised: true },
    'neither-yet',
  ],
  [
    'a cluster that has just recovered keeps its cluster state',
    forming(RECOVERED),
    running(SECOND),
    {},
    'ours',
  ],
])('%s', (_story, ours, theirs, facts, verdict) => {
  expect(
    whichContinues({
      ours,
      theirs,
      hasPromised: false,
      mayBeCopy: false,
      ...facts,
    }),
  ).toBe(verdict);
});

test('of two clusters with majorities, exactly one makes way', () => {
  const all = [FIRST, SECOND, RECOVERED].flatMap((id) => [running(id), established(id)]);
  const verdict = (ours: ClusterSummary, theirs: ClusterSummary) =>
    whichContinues({ ours, theirs, hasPromised: true, mayBeCopy: false });
  for (const a of all) {
    for (const b of all.filter(({ clusterId }) => clusterId !== a.clusterId)) {
      expect([verdict(a, b), verdict(b, a)].sort()).toEqual([
        'ours',
        expect.stringMatching(/theirs|stand-down/),
      ]);
    }
  }
});
