// Problems that an agent finds by comparing all hosts.

import { expect, test } from 'vitest';
import { ClusterProblems } from '../../../src/monitor/problems/cluster-problems.ts';
import type { LockView } from '../../../src/quorum/index.ts';
import { FakePeers } from '../../support/fakes/fake-peers.ts';
import { lockView } from '../../support/fakes/fake-view.ts';

const MINUTE_MS = 60_000;

function setup() {
  const peers = new FakePeers('n1', 'n2');
  const { time } = peers;
  const state = {
    voters: ['n1', 'n2'],
    locks: [] as LockView[],
    unheldMs: Number.POSITIVE_INFINITY,
  };
  const view = () =>
    peers.viewOf('n1', {
      locks: () => state.locks,
      clusterState: new FakePeers(...state.voters).viewOf('n1').clusterState,
    });
  const cluster = new ClusterProblems({
    view,
    clock: time,
    lockHistory: { unheldMs: () => state.unheldMs },
  });
  const codes = (): string[] => cluster.problems().map(({ code, subject }) => `${code} ${subject}`);
  /** Lets time pass, polling as often as the agent does, and returns the final problems. */
  const pass = (ms: number): string[] => {
    for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
      time.pass(10_000);
      codes();
    }
    return codes();
  };
  return { peers, state, cluster, pass };
}

test('a host that is down for longer than a restart is missing', () => {
  const { peers, pass, cluster } = setup();
  peers.fields('n2', { state: 'failed', ageMs: 4 * MINUTE_MS });
  expect(pass(4 * MINUTE_MS)).toEqual([]);
  peers.fields('n2', { state: 'failed', ageMs: 6 * MINUTE_MS });
  expect(pass(2 * MINUTE_MS)).toEqual(['host-missing n2']);
  expect(cluster.problems()[0]).toMatchObject({
    message: 'n2 is down',
    hint: expect.stringContaining('leave n2'),
  });
  peers.fields('n2', { state: 'alive' });
  expect(pass(0)).toEqual([]);
});

test('a host that is retired after our restart is not missing once it drops off the list', () => {
  const { peers, state, pass } = setup();
  state.voters = ['n1'];
  peers.fields('n2', { state: 'stopped' });
  pass(60 * MINUTE_MS);
  peers.members = [peers.member('n1')];
  expect(pass(MINUTE_MS)).toEqual([]);
});

test('a host without a majority does not report that the others are missing', () => {
  const { peers, pass } = setup();
  peers.fenced.add('n1');
  peers.fields('n2', { state: 'failed', ageMs: 10 * MINUTE_MS });
  expect(pass(10 * MINUTE_MS)).toEqual([]);
});

test('a lock that stays free while hosts wait for it is a problem once a takeover is overdue', () => {
  const { state, cluster, pass } = setup();
  const free = lockView('web', { waiting: ['n1', 'n2'] });
  state.locks = [free];
  expect(pass(20_000)).toEqual([]);
  expect(pass(20_000)).toEqual(['lock-free web']);
  expect(cluster.problems()[0]?.message).toBe(
    'nobody has held the lock web for 30.0s, although n1, n2 wait for it',
  );
  state.locks = [{ ...free, stop: { value: '', by: 'anna', sinceS: 0 } }];
  expect(pass(MINUTE_MS)).toEqual([]);
  state.locks = [{ ...free, waiting: [] }];
  expect(pass(MINUTE_MS)).toEqual([]);
});

test('a lock that was used in the meantime is not a problem, even if hosts waited for it earlier', () => {
  const { state, pass } = setup();
  const free = lockView('web', { waiting: ['n1'] });
  state.locks = [free];
  expect(pass(0)).toEqual([]);
  // Nobody wants it anymore, so it isn't listed.
  state.locks = [];
  expect(pass(6 * MINUTE_MS)).toEqual([]);
  state.locks = [free];
  expect(pass(0)).toEqual([]);
  // It's in constant use, but happens to be free at every poll.
  state.unheldMs = 5;
  expect(pass(MINUTE_MS)).toEqual([]);
});
