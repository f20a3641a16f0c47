// How long a host has been down, in a fleet where even a healthy host's heartbeat is old.

import { expect, test } from 'vitest';
import { ClusterProblems } from '../../../src/monitor/problems/cluster-problems.ts';
import { asMonotonic, type MemberView } from '../../../src/quorum/index.ts';
import { fakeView, memberView } from '../../support/fakes/fake-view.ts';

const NOW = asMonotonic(3_600_000);
const ago = (ms: number) => asMonotonic(NOW - ms);

function messagesFor(down: Partial<MemberView>): string[] {
  const hosts = Array.from({ length: 10 }, (_, i) => memberView(`g${i}`, down));
  const view = fakeView([memberView('n1'), ...hosts], { isQuorate: () => true });
  const problems = new ClusterProblems({
    view: () => view,
    clock: { nowMs: () => NOW, bootMs: () => NOW },
    lockHistory: { unheldMs: () => 0 },
  });
  return problems.problems().map(({ message }) => message);
}

test('hosts that have just become suspect get time to reboot, however old their heartbeats', () => {
  const since = ago(12_000);
  expect(messagesFor({ state: 'suspect', ageMs: 600_000, since, suspectSince: since })).toEqual([]);
});

test('a verdict does not start that time over', () => {
  const down = { state: 'failed', since: ago(1000), suspectSince: ago(61_000) } as const;
  expect(messagesFor(down)).toEqual(['10 hosts are down: g0 … g9']);
});
