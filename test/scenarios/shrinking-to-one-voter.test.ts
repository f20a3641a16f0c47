// A cluster may shrink to one voter, and grow again right away. A lease only counts the acks of the
// last two sets of voters, so the lone voter has to give everybody time to get its ack before it
// adds others (R7). Otherwise healthy hosts would be fenced.
//
// @module-tag slow

import { expect, test } from 'vitest';
import type { SimulatedAgent, SimulatedCluster } from '../simulator/script/cluster.ts';
import { atRest, quorate } from '../simulator/script/setups.ts';

function fencesSince(cluster: SimulatedCluster, sinceMs: number): readonly string[] {
  return cluster.transcript(sinceMs, (what) => what.startsWith('fenced'));
}

function voterCount({ node }: SimulatedAgent): number {
  return node.clusterState!.voters.length;
}

test.each([
  { hosts: 5, leaving: 2, gapMs: 0, votersAfter: 3 },
  { hosts: 5, leaving: 2, gapMs: 4_000, votersAfter: 3 },
  { hosts: 4, leaving: 2, gapMs: 4_000, votersAfter: 1 },
  { hosts: 5, leaving: 3, gapMs: 0, votersAfter: 1 },
  { hosts: 6, leaving: 3, gapMs: 0, votersAfter: 3 },
  { hosts: 6, leaving: 4, gapMs: 0, votersAfter: 1 },
])(
  'nobody is fenced if $leaving of $hosts hosts leave, the three voters first (gap: $gapMs ms)',
  ({ hosts, leaving, gapMs, votersAfter }) => {
    const { cluster, all, t0 } = atRest(hosts, { maxVoters: 3 });
    const leavers = all.slice(0, leaving);
    for (const agent of leavers) {
      agent.command({ kind: 'leave' });
      cluster.pass(gapMs);
    }
    cluster.pass(30_000);

    expect(fencesSince(cluster, t0)).toStrictEqual([]);
    expect(leavers.map(({ exit }) => exit?.reason)).toStrictEqual(leavers.map(() => 'left'));
    expect(voterCount(all.at(-1)!)).toBe(votersAfter);
  },
);

test('a host that misses half a second keeps its lease if spares join a new lone voter', () => {
  const { cluster, all, t0 } = atRest(3);
  const [n1, n2, n3] = all;
  const member = cluster.join('n4', n3, { hasVoterRole: false });
  cluster.pass(5_000);
  n1.command({ kind: 'leave' });
  n2.command({ kind: 'leave' });
  for (let ms = 0; ms < 20_000 && voterCount(n3) > 1; ms++) cluster.pass(1);
  expect(voterCount(n3)).toBe(1);

  cluster.cut([member], all);
  cluster.join('n5', n3);
  cluster.join('n6', n3);
  cluster.pass(500);
  cluster.heal();
  cluster.pass(20_000);

  expect(fencesSince(cluster, t0)).toStrictEqual([]);
  expect(quorate(member)).toBe(true);
  expect(voterCount(n3)).toBe(3);
});

test('nobody is fenced if an operator removes two of three voters', () => {
  const { cluster, all, t0 } = atRest(5, { maxVoters: 3 });
  const [n1, n2, n3] = all;
  n3.command({ kind: 'voters', remove: n1.node.name });
  n3.command({ kind: 'voters', remove: n2.node.name });
  cluster.pass(30_000);

  expect(fencesSince(cluster, t0)).toStrictEqual([]);
  expect(voterCount(n3)).toBe(3);
});

test('nobody is fenced if one voter is forgotten while another leaves', () => {
  const { cluster, all } = atRest(5, { maxVoters: 3 });
  const [n1, n2, n3] = all;
  n1.crash();
  cluster.pass(10_000);
  const t0 = cluster.scheduler.nowMs;
  n3.command({ kind: 'forget', name: n1.node.name });
  cluster.pass(1_000);
  n2.command({ kind: 'leave' });
  cluster.pass(30_000);

  expect(fencesSince(cluster, t0)).toStrictEqual([]);
  expect(n2.exit?.reason).toBe('left');
  expect(voterCount(n3)).toBe(3);
});

/** Returns a host that the only other voter has just left, under a failover delay of a minute. */
function leftAloneWithFailoverDelay(): { cluster: SimulatedCluster; lone: SimulatedAgent } {
  const { cluster, all } = atRest(2);
  const [n1, lone] = all;
  n1.command({ kind: 'failover-delay', ms: 60_000, forMs: null });
  cluster.pass(80_000);
  n1.command({ kind: 'leave' });
  cluster.pass(5_000);
  expect(voterCount(lone)).toBe(1);
  return { cluster, lone };
}

test('a new lone voter says at once how long the failover delay holds up a change', () => {
  const { cluster, lone } = leftAloneWithFailoverDelay();
  cluster.join('n3', lone);
  cluster.pass(5_000);

  const refusal = { code: 'failover-delay', message: expect.stringMatching(/in 5\d s$/) };
  expect(lone.command({ kind: 'voters', add: 'n3' }).result).toMatchObject(refusal);
  expect(lone.command({ kind: 'leave' }).result).toMatchObject(refusal);

  cluster.pass(60_000);
  const later = lone.command({ kind: 'voters', add: 'n3' });
  cluster.pass(2_000);
  expect(later.result).toStrictEqual({ kind: 'done' });
});

test("a new host may ask for a vote at once if the lone voter's wait is over", () => {
  const { cluster, lone } = leftAloneWithFailoverDelay();
  cluster.pass(70_000);
  const n3 = cluster.join('n3', lone);
  cluster.pass(5_000);

  const request = n3.command({ kind: 'voters', add: 'n3' });
  cluster.pass(2_000);
  expect(request.result).toStrictEqual({ kind: 'done' });
});

test('the last host may leave during the failover delay, because no voters have to change', () => {
  const { cluster, lone } = leftAloneWithFailoverDelay();
  lone.command({ kind: 'leave' });
  cluster.pass(10_000);
  expect(lone.exit?.reason).toBe('left');
});
