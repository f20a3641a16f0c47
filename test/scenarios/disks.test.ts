// Disks that are full, hang, or are as slow as SD cards (R5).

import { expect, test } from 'vitest';
import { holds, request, stopOf, timeUntil } from '../support/holders.ts';
import { atRest } from '../support/watch.ts';

// The voter continues, but it may stop soon.
test('a voter with a full disk does not count for `can lose`', () => {
  const { cluster, all } = atRest(4, (i) => ({ maxVoters: 3, canVote: i <= 3 }));
  expect(all.map((one) => one.canLose())).toStrictEqual([1, 1, 1, 1]);
  all[2].command({ kind: 'set-full-disk', isFull: true });
  cluster.pass(5_000);
  expect(all.map((one) => one.canLose())).toStrictEqual([0, 0, 0, 0]);
  expect(all[3].problemLines()).toStrictEqual([
    'no-fault-tolerance: 3 of 3 voters acknowledge and 2 are needed, but the disk of n3 is full or hangs: if one more fails, all services may stop → repair it: `quorate status` on that host names the directory',
  ]);
  all[2].command({ kind: 'set-full-disk', isFull: false });
  cluster.pass(5_000);
  expect(all.map((one) => one.canLose())).toStrictEqual([1, 1, 1, 1]);
  expect(all.flatMap((one) => one.problems())).toStrictEqual([]);
});

// A host whose disk hangs keeps its lease and its place among the members, because neither needs a write.
// A cluster state with another key is only used when it is on disk, and then nothing after it is. So this host never learns that it has the lock.
test.each([{ kind: 'use-key', keyId: 1 }, stopOf('another')] as const)(
  'a service does not wait for a host whose disk hangs since the change $kind',
  (change) => {
    const { cluster, all } = atRest(5, { maxVoters: 3 });
    const [n1, n2, n3, n4, n5] = all;
    for (const host of [n5, n4, n1]) {
      request(host, 'web');
      cluster.pass(1000);
    }
    expect(holds('web')(n5)).toBe(true);
    // It has no vote.
    n4.isDiskHeld = true;
    n1.command(change);
    cluster.pass(5000);
    n5.driver.halt();
    const takesMs = timeUntil(cluster, () => [n1, n2, n3, n4].some(holds('web')), 300_000);
    expect(takesMs).toBeLessThan(10_000);
  },
);

// The vote of the leaving host cannot be removed, because the other two could not decide anything. The same proposal contained all changes of locks.
test.each(['leave', 'remove'])(
  'locks are assigned while the disk of a voter hangs, and another one should lose its vote: %s',
  (how) => {
    const { cluster, all } = atRest(5, { maxVoters: 3 });
    const [n1, n2, n3, n4] = all;
    n3.isDiskHeld = true;
    if (how === 'leave') n2.command({ kind: 'leave' });
    else n1.command({ kind: 'voters', remove: 'n2' });
    cluster.pass(3000);
    request(n4, 'web');
    const takesMs = timeUntil(cluster, () => holds('web')(n4), 300_000);
    expect(takesMs).toBeLessThan(10_000);
  },
);

// The other voters began a higher ballot while they wrote the value of the leader to disk. A change took ten writes instead of three.
test('a change of the cluster state takes less than five disk writes', () => {
  const diskMs = 200;
  const { cluster, all } = atRest(3, { diskMs }, 30_000);
  for (const [i, agent] of all.entries()) {
    const change = agent.command(stopOf(`web-${i}`));
    cluster.pass(5 * diskMs);
    expect(change.result).toStrictEqual({ kind: 'done' });
    cluster.pass(3000);
  }
});
