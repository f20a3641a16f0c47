// Every crash is reported, however many hosts have ended before it or with it. The victims only
// exist in the stored cluster state, so they are silent from the start.

import { expect, test } from 'vitest';
import { ENDED_SESSIONS_MAX, genesis, nodeId, type Session } from '../../src/quorum/index.ts';
import {
  hexIdOf,
  INVENTED_MEMBERS,
  type SimulatedAgent,
  SimulatedCluster,
} from '../simulator/script/cluster.ts';
import { sessionFor } from '../support/data/cluster-states.ts';

function sessionsFrom(first: number, length: number, change: Partial<Session> = {}): Session[] {
  return Array.from({ length }, (_, i) => sessionFor(first + i, change));
}

function startWith(sessions: readonly Session[]) {
  const cluster = new SimulatedCluster();
  cluster.switchOff({ ...INVENTED_MEMBERS, 'no-storms': 'its limits only count real hosts' });
  const clusterState = { ...genesis([{ id: nodeId(hexIdOf(1)), name: 'n1' }], 'lan', 1), sessions };
  const all = cluster.addAgents(2, { clusterState, maxVoters: 1 });
  cluster.pass(2000);
  return { cluster, voter: all[0], member: all[1] };
}

function expectFailed(agent: SimulatedAgent, victims: readonly Session[]): void {
  const names = victims.map(({ name }) => name);
  const reported = agent.memberEvents.filter(
    ({ type, member }) => type === 'member-failed' && names.includes(member),
  );
  expect(reported.map(({ member }) => member).sort()).toEqual(names);
  expect(names.filter((name) => agent.view(name)?.state !== 'failed')).toEqual([]);
}

test('a crash is reported although the cluster state is full of ended sessions', {
  tags: 'slow',
}, () => {
  const victim = sessionFor(5000);
  const earlier = sessionsFrom(1000, ENDED_SESSIONS_MAX, { end: 'stopped', endVersion: 1 });
  const { cluster, member } = startWith([...earlier, victim]);
  cluster.pass(8000);
  expectFailed(member, [victim]);
});

test('333 crashes are all reported, even by a member that missed the decisions', {
  tags: 'slow',
}, () => {
  const victims = sessionsFrom(1000, 333);
  const { cluster, voter, member } = startWith(victims);
  cluster.isolate(member);
  cluster.pass(8000);
  expectFailed(voter, victims);

  // After a few more versions, the member can only catch up with a snapshot.
  for (const name of ['a', 'b', 'c', 'd']) {
    const visitor = cluster.join(name, voter);
    cluster.isolate(member);
    cluster.pass(2000);
    visitor.command({ kind: 'stop' });
  }
  cluster.heal();
  cluster.pass(8000);
  expectFailed(member, victims);
});

test('a host gets its session while others keep stopping', { tags: 'slow' }, () => {
  const { cluster, voter } = startWith(sessionsFrom(1000, 200, { end: 'stopped', endVersion: 1 }));
  const [first, ...rest] = [...'abcdefgh'].map((name) => cluster.join(name, voter));
  cluster.pass(5000);
  first!.command({ kind: 'stop' });
  const newcomer = cluster.join('new', voter);
  for (const host of rest) {
    cluster.pass(600);
    host.command({ kind: 'stop' });
  }
  expect(newcomer.node.state).toBe('quorate');
});
