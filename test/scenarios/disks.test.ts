// Disks that are full, hang, or are as slow as SD cards (R5).

import { expect, test } from 'vitest';
import { holds, request, stopLockCommand, timeUntil } from '../simulator/script/holders.ts';
import { atRest } from '../simulator/script/setups.ts';

// The voter still works, but may stop at any moment.
test('a voter with a full disk does not count toward `can lose`', () => {
  const { cluster, all } = atRest(4, (i) => ({ maxVoters: 3, hasVoterRole: i <= 3 }));
  expect(all.map((agent) => agent.canLose())).toStrictEqual([1, 1, 1, 1]);
  all[2].command({ kind: 'set-disk-trouble', hasTrouble: true });
  cluster.pass(5_000);
  expect(all.map((agent) => agent.canLose())).toStrictEqual([0, 0, 0, 0]);
  expect(all[3].problemLines()).toStrictEqual([
    'no-fault-tolerance: 3 of 3 voters answer, and 2 are needed, but n3 may be unable to vote: if another fails, work may stop and not fail over → keep the other voters running, and see why with quorate status on n3',
  ]);
  all[2].command({ kind: 'set-disk-trouble', hasTrouble: false });
  cluster.pass(5_000);
  expect(all.map((agent) => agent.canLose())).toStrictEqual([1, 1, 1, 1]);
  expect(all.flatMap((agent) => agent.problems())).toStrictEqual([]);
});

// A host with a hung disk keeps its lease and its membership, because neither needs a write. But a
// cluster state that changes the key only takes effect once it's on disk, and everything after it
// has to wait. Such a host would never learn that it had been given the lock.
test.each([{ kind: 'use-key', keyId: 1 }, stopLockCommand('another')] as const)(
  'a service does not wait for a host whose disk has been hung since a change of kind $kind',
  (change) => {
    const { cluster, all } = atRest(5, { maxVoters: 3 });
    const [n1, n2, n3, n4, n5] = all;
    for (const host of [n5, n4, n1]) {
      request(host, 'web');
      cluster.pass(1000);
    }
    expect(holds('web')(n5)).toBe(true);

    // n4 is not a voter.
    n4.isDiskHeld = true;
    n1.command(change);
    cluster.pass(5000);
    n5.crash();
    const takesMs = timeUntil(cluster, () => [n1, n2, n3, n4].some(holds('web')), 300_000);
    expect(takesMs).toBeLessThan(10_000);
  },
);

// The leaving host's vote can't be removed, because the other two couldn't decide anything without
// it. Lock changes used to be part of the same proposal, and were stuck with it.
test.each(['leave', 'remove'])(
  "locks are assigned while one voter's disk hangs and another is about to lose its vote: %s",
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

// The other voters used to start a higher ballot while they were still writing the leader's value
// to disk, so a change took ten writes instead of three.
test('a change to the cluster state takes fewer than five disk writes', () => {
  const diskMs = 200;
  const { cluster, all } = atRest(3, { diskMs }, 30_000);
  for (const [i, agent] of all.entries()) {
    const change = agent.command(stopLockCommand(`web-${i}`));
    cluster.pass(5 * diskMs);
    expect(change.result).toStrictEqual({ kind: 'done' });
    cluster.pass(3000);
  }
});

test('`fence-done` follows `fenced`, even if the commands end before the disk has written', () => {
  const { cluster, all } = atRest(3);
  const [n1] = all;
  n1.isDiskHeld = true;
  cluster.isolate(n1);
  cluster.pass(5000);
  n1.releaseDisk();
  cluster.pass(1000);
  const types = n1.events.map(({ type }) => type).filter((type) => type.startsWith('fence'));
  expect(types).toStrictEqual(['fenced', 'fence-done']);
});

// Its last process may have died before a flush, so what it has read may only be in the page cache.
test('a restarted agent sends nothing until it has written its state again', () => {
  const { cluster, all } = atRest(3);
  all[2].crash();
  const restarted = cluster.restart(all[2], { diskMs: 2000 });
  cluster.pass(1900);
  expect(restarted.sentBytes).toBe(0);
  cluster.pass(200);
  expect(restarted.sentBytes).toBeGreaterThan(0);
});

test('each fence is reported before the next lease, even while the disk hangs', () => {
  const { cluster, all } = atRest(4, { maxVoters: 3 });
  const [n1, n2, n3, n4] = all;
  n4.isDiskHeld = true;
  for (let turn = 0; turn < 2; turn++) {
    cluster.cut([n1, n2, n3], [n4]);
    cluster.pass(6000);
    cluster.heal();
    cluster.pass(10_000);
  }
  const types = n4.events.map(({ type }) => type).filter((type) => /^(fenced|quorate)$/.test(type));
  expect(types).toStrictEqual(['quorate', 'fenced', 'quorate', 'fenced', 'quorate']);
});

test('a fence that is reported late names the session that it ended, not the next one', () => {
  const { cluster, all } = atRest(4, { maxVoters: 3 });
  const [n1, n2, n3, n4] = all;
  n4.isDiskHeld = true;
  cluster.cut([n1, n2, n3], [n4]);
  cluster.pass(6000);
  cluster.heal();
  cluster.pass(10_000);
  const sessionsIn = (type: string) =>
    n4.events
      .filter((event) => 'sessionNumber' in event)
      .filter((event) => event.type === type)
      .map(({ sessionNumber }) => sessionNumber);
  const [ended, next] = sessionsIn('quorate');
  expect(next).toBeGreaterThan(ended!);
  expect(sessionsIn('fenced')).toStrictEqual([ended]);
  expect(sessionsIn('fence-done')).toStrictEqual([ended]);
});
