// The disk of a voter becomes full. The voter continues, but it may stop soon, so it does not count for `can-lose`.

import { expect, test } from 'vitest';
import { type SimulatedAgent, SimulatedCluster } from '../support/simulated-cluster.ts';
import { watched } from '../support/watch.ts';

const canLose = (one: SimulatedAgent): number | undefined => one.node.quorum(one.nowMs(), one.nowMs())?.canLose;
const problemsOf = (one: SimulatedAgent): string[] => one.problems().map(({ code, message, hint }) => `${code}: ${message} → ${hint}`);

test('a voter with a full disk does not count for `can lose`', () => {
  const cluster = watched(new SimulatedCluster());
  const all = cluster.addAgents(4, (i) => ({ maxVoters: 3, canVote: i <= 3 }));
  cluster.pass(20_000);
  expect(all.map(canLose)).toStrictEqual([1, 1, 1, 1]);
  all[2]!.command({ kind: 'set-full-disk', isFull: true });
  cluster.pass(5_000);
  expect(all.map(canLose)).toStrictEqual([0, 0, 0, 0]);
  expect(problemsOf(all[3]!)).toStrictEqual([
    'can-lose-none: 3 of 3 voters acknowledge and 2 are needed, but the disk of n3 is full or hangs: if one more fails, all services may stop → repair it: `quorate status` on that host names the directory',
  ]);
  all[2]!.command({ kind: 'set-full-disk', isFull: false });
  cluster.pass(5_000);
  expect(all.map(canLose)).toStrictEqual([1, 1, 1, 1]);
  expect(all.flatMap(problemsOf)).toStrictEqual([]);
});
