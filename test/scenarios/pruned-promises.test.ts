// A voter prunes its promise to a host that has long been silent. If it then learns of a longer
// failover delay, which the host may have known all along, that promise is in force again (R13).

import { expect, test } from 'vitest';
import { failoverDelayOf, holdsWeb } from '../simulator/script/failover-delay.ts';
import { request, timeUntil, watchHolders } from '../simulator/script/holders.ts';
import { atRest } from '../simulator/script/setups.ts';

const DELAY_MS = 30_000;

test('voters that learn of a failover delay late wait for a host whose promise they have pruned', () => {
  // The cluster runs for longer than the delay, so that the waits after a start are over.
  const { cluster, all, leader: a } = atRest(4, { maxVoters: 3 }, DELAY_MS + 10_000);
  const member = all[3];
  const [b, c] = all.slice(0, 3).filter((agent) => agent !== a) as typeof all;
  request(a, 'web');
  cluster.pass(1000);
  request(b, 'web');
  const seen = watchHolders(cluster);

  // The delay is decided, but only a knows that. Then the voters are cut off from each other.
  cluster.shouldDrop = ({ messages }) => messages.some(({ kind }) => kind === 'deltas');
  a.command({ kind: 'failover-delay', ms: DELAY_MS, forMs: null });
  timeUntil(cluster, () => failoverDelayOf(a).ms === DELAY_MS, 1000);
  cluster.isolate(a);
  cluster.cut([b], [c]);
  member.crash();
  cluster.shouldDrop = null;
  cluster.pass(10_000);

  // A voter prunes its promises when it first hears a new process.
  cluster.restart(member);
  cluster.pass(2000);
  expect([a, b, c].map((agent) => failoverDelayOf(agent).ms)).toStrictEqual([DELAY_MS, 0, 0]);
  expect(holdsWeb(a)).toBe(true);

  cluster.heal();
  cluster.isolate(a);
  cluster.pass(DELAY_MS);
  expect(seen.most).toBe(1);
  expect(holdsWeb(b)).toBe(true);
});
