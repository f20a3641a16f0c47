// How long a probe waits, for given round trips.

import { expect, test } from 'vitest';
import { Random } from '../../../src/base/pure/random.ts';
import { PROFILES, type ProfileName } from '../../../src/base/pure/timings.ts';
import { ProbeTimeouts } from '../../../src/membership/failure-detection/probe-timeouts.ts';
import { memberOf, newProcess } from '../../simulator/membership/host.ts';

interface Situation {
  /** The member's own round trips, and the part of them that all members shared at the time. */
  readonly ownMs?: readonly number[];
  readonly sharedMs?: number;
  /** The latest round trip of each other member. */
  readonly othersMs?: readonly number[];
  /** How late our last timers fired. */
  readonly lateMs?: readonly number[];
  readonly isDoubted?: boolean;
  readonly profile?: ProfileName;
}

test.each<[string, number, Situation]>([
  ['a quick member', 150, { ownMs: [1, 1, 1] }],
  ['a quick member with `wan`', 450, { ownMs: [1, 1, 1], profile: 'wan' }],
  ['a distant member', 300, { ownMs: [200, 200, 200] }],
  ['a very slow member', 1000, { ownMs: [5000, 5000] }],
  ['one slow answer', 150, { ownMs: [400, 1, 1] }],
  ['two slow answers', 600, { ownMs: [400, 400, 1] }],
  ['two slow answers of a doubted member', 150, { ownMs: [400, 400, 1], isDoubted: true }],
  ['one slow neighbor', 150, { othersMs: [1, 1, 400] }],
  ['a slow network', 600, { othersMs: [1, 400, 400] }],
  ['a slow spell that is over', 150, { ownMs: [400, 400], sharedMs: 400, othersMs: [1, 1] }],
  ['one late timer', 150, { lateMs: [40] }],
  ['a busy CPU', 600, { lateMs: [40, 40] }],
])('%s: %i ms', (_, timeoutMs, situation) => {
  const { ownMs = [], sharedMs = 0, othersMs = [], lateMs = [], profile = 'lan' } = situation;
  const timeouts = new ProbeTimeouts(() => PROFILES[profile]);
  for (const [i, ms] of othersMs.entries()) {
    timeouts.recordRoundTrip(memberOf(newProcess(i, new Random(1), 0), 0), ms);
  }
  for (const ms of lateMs) timeouts.recordLateness(ms);
  const roundTrips = ownMs.map((ms) => ({ ms, sharedMs }));
  expect(timeouts.timeoutMs(roundTrips, situation.isDoubted)).toBe(timeoutMs);
});
