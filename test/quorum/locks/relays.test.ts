// When a busy lock's messages go through relays. They must while a link is broken, and must stop
// afterward, because relayed proposals double the voters' disk writes.

import { expect, test } from 'vitest';
import { decode } from '../../../src/network/wire/index.ts';
import type { SimulatedAgent } from '../../simulator/script/agent.ts';
import type { SimulatedCluster } from '../../simulator/script/cluster.ts';
import { holds, release, request, timeUntil } from '../../simulator/script/holders.ts';
import { atRest } from '../../simulator/script/setups.ts';

/** Returns the kinds of the captured messages that went through a relay. */
function relayedKinds({ captured }: SimulatedCluster): string[] {
  return captured
    .flatMap(({ bytes }) => decode(bytes).envelopes)
    .map(({ message }) => message)
    .filter((message) => message.kind === 'relayed')
    .map(({ inner }) => inner.kind);
}

/** Makes a host release a lock and request it again, over and over. */
function lockLoop(cluster: SimulatedCluster, holder: SimulatedAgent) {
  let number = 0;
  const requestAgain = (): void => {
    if (number > 0) release(holder, number);
    number += 1;
    request(holder, 'a', number);
  };
  /** Takes the lock this often, and returns the longest wait for it. */
  const take = (count: number): number => {
    const waitsMs = Array.from({ length: count }, () => {
      requestAgain();
      const waitMs = timeUntil(cluster, () => holds('a')(holder), 3000);
      cluster.pass(100);
      return waitMs;
    });
    return Math.max(...waitsMs);
  };
  /** Keeps the lock busy for a while, and returns the kinds of messages that are still relayed. */
  const relayedLater = () => {
    take(30);
    cluster.captured.length = 0;
    cluster.isCapturing = true;
    take(20);
    return relayedKinds(cluster);
  };
  return { requestAgain, take, relayedLater };
}

test('proposals stop going through relays once a stall of the disks is over', () => {
  const { cluster, all, others } = atRest(3);
  const loop = lockLoop(cluster, others[0]);

  for (const agent of all) agent.isDiskHeld = true;
  loop.requestAgain();
  cluster.pass(400);
  for (const agent of all) agent.releaseDisk();

  expect(loop.relayedLater()).toEqual([]);
});

test.each([
  ['the leader', true],
  ['another voter', false],
])(
  '%s keeps getting its locks through a relay, but only until its links are back',
  (_, isLeader) => {
    const { cluster, all, leader, others } = atRest(5);
    const holder = isLeader ? leader : others[0];
    const relay = others[1];
    const loop = lockLoop(cluster, holder);
    loop.take(5);

    cluster.isCapturing = true;
    cluster.cut(
      [holder],
      all.filter((agent) => agent !== holder && agent !== relay),
    );
    expect(loop.take(100)).toBeLessThan(3000);
    expect(relayedKinds(cluster)).toEqual(expect.arrayContaining(['heartbeat', 'lock-requests']));

    cluster.heal();
    expect(loop.relayedLater()).toEqual([]);
  },
);
