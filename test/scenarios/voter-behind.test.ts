// A voter that can't read a change still acknowledges heartbeats, but can no longer vote. It used
// to count toward `can lose`, so all was well until a host failed and nothing took over.
//
// @module-tag slow

import { describe, expect, test } from 'vitest';
import { PROFILES } from '../../src/base/pure/timings.ts';
import type { SimulatedAgent, SimulatedCluster } from '../simulator/script/cluster.ts';
import { release, request, stopLockCommand, timeUntil } from '../simulator/script/holders.ts';
import { atRest, quorate } from '../simulator/script/setups.ts';

/** From now on, no change reaches the `stuck` hosts. Then `proposer` makes one. */
function leaveBehind(cluster: SimulatedCluster, stuck: SimulatedAgent[], proposer: SimulatedAgent) {
  cluster.isTcpAllowed = false;
  cluster.shouldDrop = ({ to, messages }) =>
    stuck.some(({ address }) => address === to?.address) &&
    messages.some(({ kind }) =>
      ['request', 'promise', 'accept', 'accepted', 'deltas'].includes(kind),
    );
  proposer.command(stopLockCommand('web'));
}

function namedBy(agent: SimulatedAgent): string[] {
  return agent
    .problems()
    .filter(({ code }) => code === 'voter-behind')
    .map(({ subject }) => subject!);
}

function reportOf(agent: SimulatedAgent): string {
  return [`can lose ${agent.canLose()}`, ...namedBy(agent)].join(', ');
}

/** Everything that `look` returns while `busy` takes and releases locks. */
function seenWhileBusy(
  cluster: SimulatedCluster,
  busy: SimulatedAgent,
  ms: number,
  look: () => string[],
): string[] {
  const seen = new Set<string>();
  for (let passedMs = 0; passedMs < ms; passedMs += 100) {
    const number = Math.round(cluster.scheduler.nowMs / 100);
    request(busy, `lock-${number}`, number);
    release(busy, number - 10);
    cluster.pass(100);
    for (const line of look()) seen.add(line);
  }
  return [...seen];
}

describe('a voter that stays behind', () => {
  test.each(['leader', 'follower', 'witness'] as const)(
    'is left out and named on every host until it catches up: the %s',
    (role) => {
      const { cluster, all, leader, others } = atRest(4, (i) => ({
        maxVoters: 3,
        isWitness: i === 3,
      }));
      const stuck = { leader, follower: others[0], witness: all[2] }[role];
      leaveBehind(cluster, [stuck], all[3]);
      cluster.pass(10_000);
      const seen = seenWhileBusy(cluster, all[3], 10_000, () => all.map(reportOf));
      expect(seen).toEqual([`can lose 0, ${stuck.node.name}`]);
      expect(stuck.problemCodes()).toEqual(['voter-behind', 'no-fault-tolerance']);

      cluster.shouldDrop = null;
      cluster.isTcpAllowed = true;
      cluster.pass(3000);
      expect(all.map(reportOf)).toEqual(all.map(() => 'can lose 1'));
    },
  );

  test('is named even if the cluster can lose another', () => {
    const { cluster, all } = atRest(5);
    leaveBehind(cluster, [all[4]], all[0]);
    cluster.pass(8000);
    expect(all.map(reportOf)).toEqual(all.map(() => 'can lose 1, n5'));
    expect(all[0].problemCodes()).toEqual(['voter-behind']);
  });

  test('is left out only once if its disk is full too', () => {
    const { cluster, all } = atRest(5);
    leaveBehind(cluster, [all[4]], all[0]);
    all[4].command({ kind: 'set-disk-trouble', hasTrouble: true });
    cluster.pass(10_000);
    expect(reportOf(all[0])).toBe('can lose 1, n5');
  });

  test('is noticed by a member that is stuck at the same version', () => {
    const { cluster, all } = atRest(4, { maxVoters: 3 });
    leaveBehind(cluster, [all[2], all[3]], all[0]);
    cluster.pass(8000);
    expect(reportOf(all[3])).toBe('can lose 0, n3');
  });

  test('never counts on a host that has just restarted', () => {
    const { cluster, all } = atRest(4, { maxVoters: 3 });
    leaveBehind(cluster, [all[2]], all[0]);
    all[3].crash();
    cluster.pass(10_000);
    const restarted = cluster.restart(all[3]);
    expect(timeUntil(cluster, () => quorate(restarted), 20_000)).toBeLessThan(20_000);
    expect(timeUntil(cluster, () => restarted.canLose() !== 0, 10_000)).toBe(Infinity);
  });

  test('is not named while it is down, but again after its restart', () => {
    const { cluster, all } = atRest(3);
    leaveBehind(cluster, [all[2]], all[0]);
    cluster.pass(8000);
    all[2].crash();
    cluster.pass(8000);
    expect(reportOf(all[0])).toBe('can lose 0');
    const restarted = cluster.restart(all[2]);
    cluster.pass(15_000);
    expect([all[0], restarted].map(reportOf)).toEqual(['can lose 0, n3', 'can lose 0, n3']);
  });

  test('is not named by a host that no longer hears it', () => {
    const { cluster, all } = atRest(4, { maxVoters: 3 });
    leaveBehind(cluster, [all[2]], all[0]);
    cluster.pass(8000);
    cluster.isolate(all[3]);
    cluster.pass(6000);
    expect(namedBy(all[3])).toEqual([]);
  });

  test('is left out exactly once while another voter is replaced', () => {
    const { cluster, all } = atRest(6, { maxVoters: 5 });
    leaveBehind(cluster, [all[4]], all[0]);
    cluster.pass(8000);
    all[0].command({ kind: 'voters', remove: 'n4' });
    const seen = seenWhileBusy(cluster, all[1], 20_000, () => [
      `${all[0].voters().join(' ')}: ${reportOf(all[0])}`,
    ]);
    // For a moment, the new voter has yet to answer, and rightly doesn't count.
    expect(seen.filter((line) => !line.endsWith('n6: can lose 0, n5'))).toEqual([
      'n1 n2 n3 n5: can lose 0, n5',
      'n1 n2 n3 n5 n6: can lose 1, n5',
    ]);
    expect(reportOf(all[0])).toBe('can lose 1, n5');
  });
});

describe('while locks keep changing hands, no healthy voter', () => {
  test.each([
    { profile: 'lan', delayMs: 20, diskMs: 1 },
    { profile: 'lan', delayMs: 1, diskMs: 1000 },
    { profile: 'wan', delayMs: 150, diskMs: 200 },
  ] as const)(
    'is left out: $profile, $delayMs ms a packet, $diskMs ms a write',
    ({ profile, delayMs, diskMs }) => {
      const { failMs } = PROFILES[profile];
      const { cluster, all } = atRest(4, { maxVoters: 3, profile }, 5 * failMs);
      // n3 is always a few versions behind.
      cluster.delayMs = (_, to) => (to === all[2].address ? 400 : delayMs);
      all[2].diskMs = diskMs;
      const before = all[0].node.clusterState!.version;
      expect(seenWhileBusy(cluster, all[3], 3 * failMs, () => all.map(reportOf))).toEqual([
        'can lose 1',
      ]);
      expect(all[0].node.clusterState!.version).toBeGreaterThan(before + 50);
    },
  );

  test('is named if a fifth of the packets is lost', () => {
    const { cluster, all } = atRest(4, { maxVoters: 3 });
    cluster.shouldDrop = () => cluster.datagramCount % 5 === 0;
    expect(seenWhileBusy(cluster, all[3], 30_000, () => all.flatMap(namedBy))).toEqual([]);
  });

  test('is named when it returns from a partition', () => {
    const { cluster, all } = atRest(3);
    const look = () => all.flatMap(namedBy);
    cluster.delayMs = () => 100;
    leaveBehind(cluster, [all[2]], all[0]);
    cluster.pass(2000);
    cluster.isolate(all[2]);
    cluster.shouldDrop = null;
    cluster.isTcpAllowed = true;
    expect(seenWhileBusy(cluster, all[0], 10_000, look)).toEqual([]);
    cluster.heal();
    expect(seenWhileBusy(cluster, all[0], 5000, look)).toEqual([]);
  });

  test('is named while hosts join and become voters, or restart in turn', () => {
    const { cluster, all } = atRest(3);
    const look = () => all.flatMap(namedBy);
    all.push(cluster.join('n4', all[0]), cluster.join('n5', all[0], { diskMs: 200 }));
    expect(seenWhileBusy(cluster, all[0], 25_000, look)).toEqual([]);
    for (const i of [0, 1, 2] as const) {
      all[i].crash();
      all[i] = cluster.restart(all[i]);
      expect(seenWhileBusy(cluster, all[3], 10_000, look)).toEqual([]);
    }
    expect(all.map(reportOf)).toEqual(all.map(() => 'can lose 2'));
  });
});
