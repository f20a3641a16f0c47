// The Prometheus rules alert on every `fenced` event, so planned work must not cause one.
//
// @module-tag slow

import { expect, test } from 'vitest';
import type { SimulatedCluster } from '../simulator/script/cluster.ts';
import { request } from '../simulator/script/holders.ts';
import { atRest } from '../simulator/script/setups.ts';

const alarms = (cluster: SimulatedCluster): string[] =>
  cluster.transcript(0, (what) => what.startsWith('fence'));

test.for([1, 3, 4])('%i hosts are drained and restarted in turn without an alarm', (count) => {
  const { cluster, all } = atRest(count);
  for (const agent of all) {
    const entry = { namespace: 'drained', name: agent.node.name, value: '', by: 'anna' } as const;
    agent.command({ kind: 'entry', entry });
    cluster.pass(2000);
    agent.command({ kind: 'stop' });
    cluster.pass(2000);
    // Without this event, the next process would take the stop for a crash.
    expect(cluster.eventTimes(agent, `member-stopped ${agent.node.name}`)).toHaveLength(1);
    cluster.restart(agent);
    cluster.pass(10_000);
  }
  expect(alarms(cluster)).toEqual([]);
});

test.for(['oldest', 'newest'])('all hosts leave without an alarm, the %s first', (first) => {
  const { cluster, all } = atRest(4);
  for (const agent of first === 'oldest' ? all : all.toReversed()) {
    agent.command({ kind: 'leave' });
    cluster.pass(60_000);
    expect(agent.exit?.reason).toBe('left');
    expect(cluster.eventTimes(agent, `member-left ${agent.node.name}`)).toHaveLength(1);
  }
  expect(alarms(cluster)).toEqual([]);
});

// An agent says goodbye right after its last release, so busy voters may decide both at once.
// That counted as a lost lock, so an upgrade raised a metric that the Prometheus rules alert on.
test.for(['stop', 'leave'] as const)('a lock is not lost if a %s overtakes its release', (kind) => {
  const { cluster, all, t0 } = atRest(4, { maxVoters: 3 });
  const holder = all.at(-1)!;
  request(holder, 'web');
  cluster.pass(3000);
  cluster.shouldDrop = ({ messages }) =>
    messages.some((message) => message.kind === 'lock-requests');
  holder.command({ kind });
  cluster.pass(3000);
  for (const agent of all.slice(0, -1)) {
    expect(cluster.eventTimes(agent, 'lock-lost', t0)).toEqual([]);
    expect(cluster.eventTimes(agent, 'lock-released web', t0)).toHaveLength(1);
  }
});

// The leave was planned, but the partition wasn't, so the fence hooks have to run.
test('a host that loses its lease while it is leaving does raise the alarm', () => {
  const { cluster, all } = atRest(3);
  cluster.isolate(all[2]);
  all[2].command({ kind: 'leave' });
  cluster.pass(10_000);
  expect(cluster.eventTimes(all[2], 'fenced')).toHaveLength(1);
  expect(cluster.eventTimes(all[2], 'member-left')).toEqual([]);
});
