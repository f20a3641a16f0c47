// Two processes share one voter's id, and each reaches a different one of the other voters first
// (R6). Both used to vote, so two hosts held the same lock forever.
//
// In the `stopped` case, the host was stopped cleanly and is started again. In the `paused` case,
// its virtual machine was paused and now resumes.
//
// @module-tag slow

import { expect, test } from 'vitest';
import { isGossip } from '../../src/membership/index.ts';
import { ELSEWHERE } from '../simulator/script/cluster.ts';
import { request, watchHolders } from '../simulator/script/holders.ts';
import { atRest } from '../simulator/script/setups.ts';

test.each([
  ['stopped', 300],
  ['paused', 1000],
] as const)(
  'only one votes when a voter that was %s returns as a copy of its disk starts, with packets %i ms late',
  (how, lateMs) => {
    const { cluster, all, seeds } = atRest(5, { maxVoters: 3 });
    const [n1, n2, , n4, n5] = all;
    if (how === 'stopped') n1.command({ kind: 'stop' });
    else n1.pause();
    cluster.pass(10_000);
    const seen = watchHolders(cluster);

    // Packets between the copy's side and the rest are late, even over TCP. Nothing is lost.
    const side = [ELSEWHERE, n2.address, n4.address];
    cluster.delayMs = (from, to) => (side.includes(from) === side.includes(to) ? 1 : 1 + lateMs);
    if (how === 'stopped') cluster.restart(n1, { seeds });
    else n1.resume();
    cluster.restart(n1, { seeds, address: ELSEWHERE });
    for (const host of [n4, n5]) request(host, 'web');
    cluster.pass(2 * lateMs);
    cluster.delayMs = () => 1;
    cluster.pass(300_000);
    expect(seen.most).toBe(1);
  },
);

// The row once showed whichever had been heard last, so the host seemed to fail again and again.
test('a failed process and its copy that both keep sending do not take turns in the list', () => {
  const { cluster, all, seeds } = atRest(5, { maxVoters: 3 });
  const [, , , observer, original] = all;
  original.pause();
  cluster.pass(20_000);

  // Neither gets a session, and they don't meet.
  cluster.shouldDrop = ({ from, to, messages }) =>
    from?.node.name === 'n5' && (to?.node.name === 'n5' || !messages.every(isGossip));
  original.resume();
  cluster.restart(original, { seeds, address: ELSEWHERE });
  cluster.pass(3000);
  for (let i = 0; i < 50; i++) {
    cluster.pass(100);
    expect(observer.node.member('n5', observer.nowMs())?.address).toBe(ELSEWHERE);
  }
});
