// How an agent works out from its events how long a lock went without a holder.

import { expect, test } from 'vitest';
import type { LoggedEvent } from '../../../src/agent/events/event-log.ts';
import { LockHistory } from '../../../src/agent/events/lock-history.ts';
import { reachableFrom } from '../../support/reachable.ts';

const FAIL_MS = 4_000;

/** An agent that has just started. */
function startingAgent(earlier: readonly LoggedEvent[] = []) {
  const history = new LockHistory(earlier, () => FAIL_MS);
  const lock = (type: LoggedEvent['type'], member: string, token: number, timeMs: number) => {
    return history.track({ type, member, lock: 'web', slot: 0, token, reason: '' }, timeMs);
  };
  const track = (type: LoggedEvent['type'], member: string, timeMs: number) =>
    history.track({ type, member, reason: '' }, timeMs);
  const web = () => history.locks.get('web');
  return { history, lock, track, web };
}

function quorateAgent(earlier: readonly LoggedEvent[] = []) {
  const agent = startingAgent(earlier);
  agent.track('quorate', 'n2', 0);
  return agent;
}

/** An event stored by the agent's previous run. */
const HELD = {
  id: 1,
  type: 'lock-acquired',
  member: 'n1',
  lock: 'web',
  slot: 0,
  token: 5,
  reason: '',
  occurredAt: new Date(0).toISOString(),
} as const;

test('a failed host is forgotten when it drops off the member list', () => {
  const { history, track } = quorateAgent();
  track('member-failed', 'n1', 0);
  expect(reachableFrom(history).has('n1')).toBe(true);
  track('member-removed', 'n1', 1);
  expect(reachableFrom(history).has('n1')).toBe(false);
});

test('the time without a holder begins with the last heartbeat of a holder that fails', () => {
  const { history, lock, web } = quorateAgent();
  lock('lock-acquired', 'n1', 5, 0);
  history.track({ type: 'member-failed', member: 'n1', reason: '' }, 104_000);
  lock('lock-lost', 'n1', 5, 104_000);
  expect(lock('lock-acquired', 'n3', 6, 104_100)).toMatchObject({
    unheldMs: 4_100,
    previousHolder: 'n1',
  });
  expect(web()).toMatchObject({ takeoverCount: 1, lossCount: 1 });
  expect(web()?.turns).toMatchObject([
    { member: 'n1', fromMs: 0, toMs: 100_000, isLost: true },
    { member: 'n3', fromMs: 104_100, toMs: null },
  ]);
});

test('there is no figure for a holder that lost its lease but never failed', () => {
  const { lock } = quorateAgent();
  lock('lock-acquired', 'n1', 5, 0);
  lock('lock-lost', 'n1', 5, 104_000);
  expect(lock('lock-acquired', 'n3', 6, 105_000)).not.toHaveProperty('unheldMs');
});

test('a turn whose end was never recorded ends with the next one', () => {
  const { lock, web } = quorateAgent([HELD]);
  lock('lock-acquired', 'n3', 6, 9_000);
  expect(web()?.turns).toMatchObject([{ toMs: 9_000 }, { toMs: null }]);
});

test('a lock that is released and taken again by the same host was not taken over', () => {
  const { lock, web } = quorateAgent();
  lock('lock-acquired', 'n1', 5, 0);
  lock('lock-released', 'n1', 5, 1_000);
  lock('lock-acquired', 'n1', 6, 1_200);
  expect(web()).toMatchObject({ takeoverCount: 0, lossCount: 0 });
});

test('a restarted agent continues with its stored events, and does not guess what it missed', () => {
  const { lock, web } = quorateAgent([HELD]);
  expect(lock('lock-acquired', 'n3', 9, 500_000).unheldMs).toBeUndefined();
  expect(web()).toMatchObject({ takeoverCount: 1 });
});

test('only the latest turns of a limited number of locks are kept', () => {
  const { history, lock, web } = quorateAgent();
  for (let token = 0; token < 100; token++) lock('lock-acquired', 'n1', token, token);
  expect(web()?.turns).toHaveLength(16);
  for (let i = 0; i < 2000; i++) {
    history.track(
      { type: 'lock-acquired', member: 'n1', lock: `l${i}`, slot: 0, token: i, reason: '' },
      0,
    );
  }
  expect(history.locks.size).toBe(1000);
});

test('after a cluster-wide power failure, the length of the gap is unknown', () => {
  const { lock, track } = startingAgent([HELD]);
  track('member-failed', 'n1', 710_000);
  lock('lock-lost', 'n1', 5, 710_000);
  track('quorate', 'n2', 711_000);
  expect(lock('lock-acquired', 'n3', 6, 712_000).unheldMs).toBeUndefined();
});

test('an agent that was down does not know how long the others needed to take over', () => {
  const { lock, track, web } = startingAgent([HELD]);
  lock('lock-lost', 'n1', 5, 500_000);
  const taken = lock('lock-acquired', 'n3', 6, 500_000);
  expect(taken).toMatchObject({ previousHolder: 'n1' });
  expect(taken.unheldMs).toBeUndefined();
  track('quorate', 'n1', 500_100);
  expect(web()).toMatchObject({ takeoverCount: 1, lossCount: 1 });
});

test('an agent that was cut off does not know how long the takeover took', () => {
  const { lock, track } = quorateAgent();
  lock('lock-acquired', 'n2', 5, 0);
  track('fenced', 'n2', 100_000);
  lock('lock-lost', 'n2', 5, 200_000);
  expect(lock('lock-acquired', 'n3', 6, 200_000).unheldMs).toBeUndefined();
});

test('a busy slot does not hide the failover of a quiet one', () => {
  const { history, lock, web } = quorateAgent();
  lock('lock-acquired', 'n1', 5, 0);
  for (let token = 6; token < 100; token++) {
    history.track({ ...HELD, member: 'n2', slot: 1, token }, token);
  }
  lock('lock-lost', 'n1', 5, 5_000);
  expect(history.isFailover({ ...HELD, member: 'n3' }, 5_500)).toBe(true);
  expect(lock('lock-acquired', 'n3', 100, 5_500).previousHolder).toBe('n1');
  expect(web()?.turns).toHaveLength(17);
});

test('a flood of lock names does not hide the loss of a turn whose start we missed', () => {
  const { history, lock } = quorateAgent();
  lock('lock-lost', 'n1', 5, 0);
  for (let token = 6; token < 1_100; token++) {
    for (const type of ['lock-acquired', 'lock-released'] as const) {
      history.track({ ...HELD, type, lock: `order-${token}`, token }, token);
    }
  }
  expect(history.isFailover({ ...HELD, member: 'n3' }, 5_500)).toBe(true);
});
